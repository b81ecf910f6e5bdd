import { asError } from '@trunkline/kernel';

const CAUSES_MAX = 5;

/**
 * SQLSTATEs of a database that is unavailable: connection (08), login (28), resources (53), shutdown (57P), a standby after a
 * failover (25006) and a session that timed out (25P03).
 */
const UNAVAILABLE_STATES = /^(08|28|53|57P|25006|25P03)/;
/** `pg` reports a lost connection without a code. */
const CONNECTION_LOST = /^Connection terminated|is not queryable$/;
/** The kinds of error with which Prisma's adapter replaces those of a socket. */
const PRISMA_SOCKET_ERRORS = /^(DatabaseNotReachable|ConnectionClosed|SocketTimeout)$/;

/** The driver's own error. Most SQL libraries wrap it, and Drizzle's message includes the statement's parameters. */
export function driverError(reason: unknown): Error {
  let error = asError(reason);
  for (let depth = 0; depth < CAUSES_MAX; depth++) {
    if (error.name === 'DriverAdapterError') return fromPrismaAdapter(error);
    const inner =
      field(error, 'driverError') ??
      field(error, 'original') ??
      field(field(error, 'meta'), 'driverAdapterError') ??
      error.cause;
    if (typeof inner !== 'object' || inner === null) break;
    error = asError(inner);
  }
  return error;
}

/** Prisma's adapter replaces the error of `pg` with a description. This restores the fields that are used here. */
function fromPrismaAdapter(error: Error): Error {
  const code = field(error.cause, 'originalCode');
  if (typeof code !== 'string') return error;
  const message = field(error.cause, 'originalMessage');
  return Object.assign(new Error(typeof message === 'string' ? message : error.message), { code, severity: 'ERROR' });
}

function field(value: unknown, name: string): unknown {
  return Reflect.get(Object(value) as object, name);
}

/** The SQLSTATE of an error that PostgreSQL sent; undefined for any other error. */
export function sqlState(reason: unknown): string | undefined {
  const error = driverError(reason);
  const code: unknown = Reflect.get(error, 'code');
  return 'severity' in error && typeof code === 'string' ? code : undefined;
}

/** Whether a statement failed because the database is unavailable. Pass only errors that come from the SQL library. */
export function isOutage(reason: unknown): boolean {
  const state = sqlState(reason);
  if (state !== undefined) return UNAVAILABLE_STATES.test(state);
  const error = driverError(reason);
  if (PRISMA_SOCKET_ERRORS.test(String(field(error.cause, 'kind')))) return true;
  // TypeORM releases its query runner when the connection is lost.
  return 'syscall' in error || CONNECTION_LOST.test(error.message) || error.name.endsWith('AlreadyReleasedError');
}
