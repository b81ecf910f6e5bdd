import { asError, systemCode } from '@trunkline/kernel';

/** An environment variable has an invalid value. The message is meant for the person who starts the program. */
export class EnvironmentFault extends Error {
  constructor(text: string) {
    super(text);
    this.name = 'EnvironmentFault';
  }
}

/** Errors whose message is enough for the user. They are matched by name, because this library cannot import them. */
const USER_FACING_ERRORS = new Set(['EnvironmentFault', 'TrunklineError', 'StartFault', 'ConfigFault']);

/**
 * Formats a startup error for the user: a short message for known errors, and the stack trace for others.
 * `portVariable` is the environment variable that sets the program's port.
 */
export function startFailure(thrown: unknown, portVariable: string): string {
  if (typeof thrown === 'string') return thrown;
  const reason = asError(thrown);
  if (USER_FACING_ERRORS.has(reason.name)) return reason.message;
  const given: unknown = Reflect.get(reason, 'port');
  const port = typeof given === 'number' ? given : undefined;
  switch (port === undefined ? undefined : systemCode(reason)) {
    case 'EADDRINUSE':
      return `port ${port} is already in use: choose another with ${portVariable}`;
    case 'EACCES':
      return `permission denied for port ${port}: choose another with ${portVariable}`;
    default:
      return stackOf(reason);
  }
}

function stackOf(reason: Error): string {
  return reason.stack ?? reason.message;
}
