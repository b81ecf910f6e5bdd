import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { terminateChild } from '@trunkline/platform';
import { withoutKafkaVariables } from '../environment/kafka-variables.js';

/** A node exited before it was ready. The node has written the reason to stderr. */
export class NodeExitError extends Error {
  override readonly name = 'StartFault';
}

/** A node in a child process. Its stderr is forwarded to ours, prefixed with its id. */
export interface NodeProcess {
  readonly id: number;
  readonly pid: number;
  /** Resolves when the node is ready. Rejects with a {@link NodeExitError} if it exits first. */
  readonly ready: Promise<void>;
  /** Resolves with the exit code or signal. */
  readonly exited: Promise<number | NodeJS.Signals>;
  kill(signal: NodeJS.Signals): void;
}

export function startNode(id: number, args: readonly string[]): NodeProcess {
  const script = process.argv[1]!;
  // The IPC channel lets the child notice that this process was killed. The child has its own process group, so that
  // Ctrl-C reaches only this process, which forwards it.
  const env = { ...withoutKafkaVariables(process.env), TRUNKLINE_ENDS_WITH_PARENT: 'true' };
  const child = spawn(process.execPath, [script, ...args], {
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
  });
  const exited = exitOf(child);
  const ready = new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stdout! }).on('line', (line) => {
      if (line.startsWith('ready ')) resolve();
    });
    createInterface({ input: child.stderr! }).on('line', (line) => process.stderr.write(`node ${id}: ${line}\n`));
    void exited.then((status) =>
      reject(new NodeExitError(`node ${id} exited with ${status} before it was ready; see its output above`)),
    );
  });
  ready.catch(() => {}); // Prevents an unhandled rejection; callers that await it still see the error.
  const kill = (signal: NodeJS.Signals): void =>
    signal === 'SIGTERM' ? terminateChild(child) : void child.kill(signal);
  return { id, pid: child.pid ?? -1, ready, exited, kill };
}

function exitOf(child: ChildProcess): Promise<number | NodeJS.Signals> {
  return new Promise((resolve) => {
    child.once('error', () => resolve(1));
    child.once('close', (code, signal) => resolve(code ?? signal ?? 1));
  });
}
