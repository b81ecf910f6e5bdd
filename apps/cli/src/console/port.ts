import { CliError } from '../core/errors.js';

/** The default port of the console. */
export const CONSOLE_PORT = 4100;

/** Explains the error of a port that is in use. Any other error is returned unchanged. */
export function portError(reason: unknown, port: number, option: string): unknown {
  if ((reason as NodeJS.ErrnoException).code !== 'EADDRINUSE') return reason;
  const advice = `choose another with ${option}, or any free port with ${option} 0`;
  return new CliError(`port ${port} is in use; ${advice}`, { cause: reason });
}
