import { type ErrorCode, TrunklineError } from '@trunkline/bus/engine';
import { asError } from '@trunkline/kernel';

export const CLIENT_LIMIT = /\bERR max number of clients/;
export const STILL_LOADING = 'it is still loading its data';

/** Redis errors for which a retry may succeed, each with advice for the user. */
const TRANSIENT_ERRORS: readonly (readonly [RegExp, string])[] = [
  [/^OOM /, 'Redis is out of memory; raise its maxmemory, or work off or purge its queues'],
  [CLIENT_LIMIT, 'raise its maxclients, or close other connections'],
  [new RegExp(STILL_LOADING), 'try again when it has finished'],
  [/^MISCONF /, 'Redis cannot write to its disk; see its log'],
  [/^(LOADING|BUSY|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|READONLY|NOREPLICAS|UNBLOCKED) ?/, 'try again'],
  [/^(MOVED|ASK) /, 'try again; if url names a node of a Redis Cluster, use redis({ nodes }) instead'],
];

const REBUILD_ADVICE =
  "restore a backup, or stop the queue's workers and delete its jobs:state key, which makes every record in its stream a new job";

const DENIED = /^(NOAUTH|WRONGPASS|NOPERM)\b|invalid username-password|invalid password/i;

/**
 * Translates an error of ioredis or Redis: `ENGINE_UNAVAILABLE` if it is temporary, `ENGINE_REFUSED` if it is
 * permanent. The original is not kept as the cause, because it holds the command's arguments, which may include a
 * password.
 */
export function asTrunklineError(reason: unknown, where: string): TrunklineError {
  if (reason instanceof TrunklineError) return reason;
  const error = asError(reason);
  const message = error.message;
  if (DENIED.test(message))
    return permanentError(
      where,
      message,
      'check its ACL and the credentials of the engine: username and password, or those in url',
    );
  if (message.includes('accessing undeclared key'))
    return permanentError(where, message, 'start Dragonfly with --default_lua_flags=allow-undeclared-keys');
  if (message.startsWith('NOINDEX ')) return permanentError(where, message, REBUILD_ADVICE);
  const transient = TRANSIENT_ERRORS.find(([pattern]) => pattern.test(message));
  if (transient !== undefined) return engineError('ENGINE_UNAVAILABLE', where, message, transient[1]);
  if (error.name === 'ReplyError')
    return permanentError(
      where,
      message,
      "check that it is Redis 7 or newer, and that no other program changes the engine's keys",
    );
  return engineError('ENGINE_UNAVAILABLE', where, message, 'check that it is running and reachable from this host');
}

/** Whether Redis rejected a command because it is at `maxmemory`. */
export function isOutOfMemory(reason: unknown): boolean {
  return asError(reason).message.includes(': OOM ');
}

/** Whether Redis rejected a write because it is a replica. */
export function isReplicaError(reason: unknown): boolean {
  return asError(reason).message.includes(': READONLY ');
}

/** Whether a sharded Redis rejected a command because its keys are in several hash slots. */
export function isCrossSlotError(reason: unknown): boolean {
  return /: (ERR )?CROSSSLOT /.test(asError(reason).message);
}

/** Whether the ACL of Redis denied a command to a user who is logged in. */
export function isPermissionError(reason: unknown): boolean {
  return asError(reason).message.includes(': NOPERM ');
}

/** Whether an error of ioredis is a permanent rejection: the ACL denies the command, or a managed service has removed it. */
export function isRefusal(reason: unknown): boolean {
  return asTrunklineError(reason, '').code === 'ENGINE_REFUSED';
}

export function failoverError(where: string): TrunklineError {
  return engineError('ENGINE_UNAVAILABLE', where, 'a failover is in progress', 'try again');
}

function permanentError(where: string, message: string, advice: string): TrunklineError {
  return engineError('ENGINE_REFUSED', where, message, advice);
}

function engineError(code: ErrorCode, where: string, message: string, advice: string): TrunklineError {
  const details = message.startsWith('OOM ') ? { isServerFull: true } : undefined;
  return new TrunklineError(code, `Redis at ${where}: ${message.slice(0, 500)}; ${advice}`, { details });
}
