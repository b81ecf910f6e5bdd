import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

/** How long a process may take to print `ready`. Several may start together on a busy machine. */
const READY_TIMEOUT_MS = 60_000;

/** A child process started by a test. */
export interface TestProcess {
  readonly child: ChildProcess;
  /** Every line of stdout and stderr so far. */
  readonly lines: readonly string[];
  /** Resolves with the exit code, or null if a signal ended the process. */
  readonly ended: Promise<number | null>;
  /** Sends SIGKILL and waits for the exit. */
  kill(): Promise<void>;
  /** Sends SIGTERM and resolves with the exit code. */
  stop(): Promise<number | null>;
}

/**
 * Runs a script of the repository with Node, and waits for a line that starts with `ready`. Rejects with its output if
 * it exits first or takes longer than 60 s. `onSpawn` receives the process immediately, even one that never gets ready.
 */
export async function startProcess(
  script: string,
  args: readonly string[],
  environment: Readonly<Record<string, string>> = {},
  onSpawn?: (spawned: TestProcess) => void,
): Promise<TestProcess> {
  const { NODE_OPTIONS: _ours, ...inherited } = process.env;
  const child = spawn(process.execPath, [script, ...args], {
    cwd: ROOT,
    env: { ...inherited, ...environment },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const lines: string[] = [];
  const ended = new Promise<number | null>((resolve) => child.once('close', (code) => resolve(code)));
  const orphaned = (): void => void child.kill('SIGKILL');
  process.once('exit', orphaned);
  child.once('exit', () => process.off('exit', orphaned));
  const stop = (signal: NodeJS.Signals) => async (): Promise<number | null> => {
    child.kill(signal);
    return ended;
  };
  const kill = stop('SIGKILL');
  const spawned: TestProcess = { child, lines, ended, stop: stop('SIGTERM'), kill: async () => void (await kill()) };
  onSpawn?.(spawned);
  await new Promise<void>((resolve, reject) => {
    const late = setTimeout(() => {
      child.kill('SIGKILL');
      reject(new Error(`${script} was not ready within ${READY_TIMEOUT_MS} ms:\n${lines.join('\n')}`));
    }, READY_TIMEOUT_MS);
    void ended.then((code) => {
      clearTimeout(late);
      reject(new Error(`${script} exited with ${code} before it was ready:\n${lines.join('\n')}`));
    });
    createInterface({ input: child.stderr! }).on('line', (line) => lines.push(line));
    createInterface({ input: child.stdout! }).on('line', (line) => {
      lines.push(line);
      if (!line.startsWith('ready')) return;
      clearTimeout(late);
      resolve();
    });
  });
  return spawned;
}

/** Starts the broker app on a port and a data directory. */
export function startBrokerProcess(
  port: number,
  dataDir: string,
  settings: Readonly<Record<string, string>> = {},
): Promise<TestProcess> {
  const set = Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
  const listeners = ['--listeners', `PLAINTEXT://127.0.0.1:${port}`, '--data-dir', dataDir];
  return startProcess('apps/broker/bin/trunkline-broker.js', ['start', ...listeners, ...set]);
}
