import { type ErrorCode, TrunklineError } from '@trunkline/bus';
import { asError } from '@trunkline/kernel';

/** What Redis says when trying again may help, and what to do about it if it does not. */
const PASSING: readonly (readonly [RegExp, string])[] = [
  [/^OOM /, 'Redis has no memory left; raise its maxmemory, or keep less (retentionMs, replayMs)'],
  [/^MISCONF /, 'Redis cannot write to its disk; see its log'],
  [/^(LOADING|BUSY|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|READONLY|MOVED|ASK|NOREPLICAS|UNBLOCKED) ?/, 'try again'],
];

const DENIED = /^(NOAUTH|WRONGPASS|NOPERM)\b|invalid username-password|invalid password/i;

/**
 * What ioredis or Redis said, in the bus's words: `ENGINE_UNAVAILABLE` for what may pass, `ENGINE_REFUSED` for what will
 * not. The error itself is not kept as the cause: it carries the arguments of its command, passwords among them.
 */
export function asTrunklineError(reason: unknown, where: string): TrunklineError {
  if (reason instanceof TrunklineError) return reason;
  const error = asError(reason);
  const said = error.message;
  if (DENIED.test(said)) return refused(where, said, 'see its ACL and the credentials that the engine was given');
  const passing = PASSING.find(([pattern]) => pattern.test(said));
  if (passing !== undefined) return told('ENGINE_UNAVAILABLE', where, said, passing[1]);
  if (error.name === 'ReplyError')
    return refused(where, said, 'is it Redis 7 or newer, and are its keys as we left them?');
  return told('ENGINE_UNAVAILABLE', where, said, 'is it running, and can it be reached from here?');
}

/** Whether Redis rejected a command because it is at `maxmemory`. */
export function isOutOfMemory(reason: unknown): boolean {
  return asError(reason).message.includes(': OOM ');
}

/** Whether the ACL of Redis denied a command to a user who is logged in. */
export function isPermissionError(reason: unknown): boolean {
  return asError(reason).message.includes(': NOPERM ');
}

function refused(where: string, said: string, advice: string): TrunklineError {
  return told('ENGINE_REFUSED', where, said, advice);
}

function told(code: ErrorCode, where: string, said: string, advice: string): TrunklineError {
  return new TrunklineError(code, `Redis at ${where}: ${said.slice(0, 500)}; ${advice}`);
}
