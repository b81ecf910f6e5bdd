import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { terminateChild } from '@trunkline/platform';

/** The number of stderr lines that are kept to explain an unexpected exit. */
const MAX_STDERR_LINES = 20;
const PRELOAD = new URL('end-with-demo.js', import.meta.url).href;
export const BROKER_PROGRAM = fileURLToPath(new URL('../../broker/bin/trunkline-broker.js', import.meta.url));

/** A child process of the demo. It prints a line that starts with `ready` once it is serving. */
export class Service {
  readonly #child: ChildProcess;
  readonly #stderrTail: string[] = [];
  readonly #exited: Promise<string>;
  readonly ready: Promise<void>;
  #stopping = false;

  /** `onExit` is called if the process exits before `stop` was called. `onLine` receives its stdout. */
  constructor(
    readonly name: string,
    file: string,
    args: readonly string[],
    environment: Readonly<Record<string, string>>,
    onExit: (description: string) => void,
    onLine: (line: string) => void = () => {},
  ) {
    // The child gets its own process group, so Ctrl-C reaches only the demo, which then stops the services in order.
    this.#child = spawn(process.execPath, ['--import', PRELOAD, file, ...args], {
      env: { ...process.env, ...environment },
      // The IPC channel closes when the demo exits for any reason, and the services then exit too.
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      detached: true,
    });
    this.#exited = new Promise((resolve) => {
      this.#child.once('error', (reason) => resolve(`${name} did not start: ${reason.message}`));
      this.#child.once('close', (code, signal) => resolve(this.#describeExit(code, signal)));
    });
    void this.#exited.then((description) => {
      if (!this.#stopping) onExit(description);
    });
    const errors = createInterface({ input: this.#child.stderr! });
    errors.on('line', (line) => {
      this.#stderrTail.push(line);
      if (this.#stderrTail.length > MAX_STDERR_LINES) this.#stderrTail.shift();
    });
    const lines = createInterface({ input: this.#child.stdout! }).on('line', onLine);
    this.ready = Promise.race([
      new Promise<void>((resolve) => lines.on('line', (line) => line.startsWith('ready') && resolve())),
      this.#exited.then((description) => Promise.reject(new Error(description))),
    ]);
    this.ready.catch(() => {}); // `onExit` reports the failure even if nobody awaits `ready`.
  }

  /** Sends SIGTERM, and SIGKILL if the process is still running after `timeoutMs`. */
  async stop(timeoutMs: number): Promise<void> {
    this.#stopping = true;
    terminateChild(this.#child);
    const killTimer = setTimeout(() => this.#child.kill('SIGKILL'), timeoutMs);
    await this.#exited;
    clearTimeout(killTimer);
  }

  #describeExit(code: number | null, signal: NodeJS.Signals | null): string {
    const cause = signal === null ? `with code ${code}` : `on ${signal}`;
    // The broker advises its own flag, which the demo does not have.
    const tail = this.#stderrTail.map((line) => `  ${line.replace('--data-dir (log.dirs)', 'TRUNKLINE_DATA_DIR')}`);
    return [`${this.name} exited ${cause}`, ...tail].join('\n');
  }
}
