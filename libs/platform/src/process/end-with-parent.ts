import type { ChildProcess } from 'node:child_process';

/** On Windows, sending SIGTERM kills a process without running its listeners. */
const HAS_SIGNALS = process.platform !== 'win32';
const TERMINATE = 'trunkline:terminate';

/**
 * Shuts this process down when its parent exits, even if the parent was killed with SIGKILL.
 *
 * The process must have been spawned with an IPC channel (`stdio: [..., 'ipc']`), which the operating system closes
 * when the parent exits. Without a channel this does nothing. The process receives SIGTERM, followed by SIGKILL if it
 * is still running after `graceMs`. The call does not keep the process alive.
 */
export function endWithParent(graceMs: number): void {
  if (process.channel === undefined) return;
  // Our pipes close with the parent. A failed log write must not crash the process before it has shut down.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  const end = (): void => {
    terminateSelf();
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), graceMs).unref();
  };
  if (!process.connected) return end();
  process.once('disconnect', end);
  if (!HAS_SIGNALS) process.on('message', (message) => message === TERMINATE && terminateSelf());
  process.channel.unref(); // The listener references the channel, which would keep the process alive.
}

/** Starts the graceful shutdown of a child that calls {@link endWithParent}, as SIGTERM does, on every platform. */
export function terminateChild(child: ChildProcess): void {
  if (HAS_SIGNALS || !child.connected) child.kill('SIGTERM');
  else child.send(TERMINATE, (error) => error && child.kill('SIGTERM'));
}

function terminateSelf(): void {
  if (HAS_SIGNALS || !process.emit('SIGTERM', 'SIGTERM')) process.kill(process.pid, 'SIGTERM');
}
