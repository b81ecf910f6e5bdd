import { inspect } from 'node:util';
import { TrunklineError } from 'trunkline';
import { ConfigError } from './environment.js';

/** The time limit for shutdown after the parent process has exited. */
const ORPHAN_SHUTDOWN_MS = 10_000;

/** Shuts down when the parent's IPC channel closes, so that a killed demo leaves no process running. */
export function exitWithParent(): void {
  if (process.channel === undefined) return;
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {}); // The pipes close too.
  const shutDown = (): void => {
    process.kill(process.pid, 'SIGTERM');
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), ORPHAN_SHUTDOWN_MS).unref();
  };
  if (!process.connected) return shutDown();
  process.once('disconnect', shutDown);
  process.channel.unref();
}

/** One line for an error that the user can fix, and the stack trace for any other. */
export function describeStartupError(reason: unknown): string {
  if (reason instanceof ConfigError || reason instanceof TrunklineError) return reason.message;
  const { code, port } = Object(reason) as { code?: string; port?: number };
  if (port === undefined) return inspect(reason);
  const problem = code === 'EADDRINUSE' ? 'is already in use' : `cannot be used (${code})`;
  return `port ${port} ${problem}: choose another with EMAIL_PORT`;
}
