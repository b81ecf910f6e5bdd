// The launcher of every cluster of processes. Benchmarks load it without Jest or a build, so it imports only Node.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

export type Settings = Readonly<Record<string, string | number>>;

export interface NodeProcess {
  readonly child: ChildProcess;
  /** The latest lines of stdout and stderr. */
  readonly lines: readonly string[];
  /** Resolves with the exit code, or null if a signal ended the process. */
  readonly ended: Promise<number | null>;
}

/** Relative to the repository, which is the working directory of tests and benchmarks. */
export const BROKER_BIN = 'apps/broker/bin/trunkline-broker.js';
export const THREE_REPLICAS = {
  'default.replication.factor': '3',
  'min.insync.replicas': '2',
  'offsets.topic.replication.factor': '3',
};
/** Several nodes may start together on a busy machine. */
const READY_TIMEOUT_MS = 60_000;
const MAX_LINES = 20_000;

/** The value of `controller.quorum.voters`. */
export const votersOf = (ids: readonly number[], addressOf: (id: number) => string): string =>
  ids.map((id) => `${id}@${addressOf(id)}`).join();

/** Broker processes by node id, with their data in one temporary directory. A subclass decides their settings. */
export class NodeProcesses {
  readonly dir: string;
  /** The nodes that have started, and are not stopped or paused. */
  readonly running = new Set<number>();
  readonly #latest = new Map<number, NodeProcess>();
  readonly #alive = new Set<NodeProcess>();
  /** Cleans up if the run exits on an error or a signal. */
  readonly #onExit = (): void => {
    for (const { child } of this.#alive) child.kill('SIGKILL');
    this.removeData();
  };

  constructor(parent: string = tmpdir()) {
    this.dir = mkdtempSync(join(parent, 'trunkline-nodes-'));
    process.once('exit', this.#onExit);
  }

  dataDir(id: number): string {
    return join(this.dir, `node-${id}`);
  }

  formatBroker(id: number, clusterId: string, program = BROKER_BIN, flags: readonly string[] = []): void {
    const args = ['format', `--cluster-id=${clusterId}`, `--node-id=${id}`, `--data-dir=${this.dataDir(id)}`, ...flags];
    const { status, stderr } = spawnSync(process.execPath, [program, ...args], { encoding: 'utf8', env: {} });
    if (status !== 0) throw new Error(`could not format node ${id}: ${stderr}`);
  }

  /** Starts a Trunkline broker on a port of 127.0.0.1. Rejects with its output unless it becomes ready. */
  startBroker(id: number, port: number, settings: Settings, program = BROKER_BIN): Promise<NodeProcess> {
    const set = Object.entries({ 'http.listener': 'off', ...settings }).flatMap((pair) => ['--set', pair.join('=')]);
    const location = [`--listeners=PLAINTEXT://127.0.0.1:${port}`, `--data-dir=${this.dataDir(id)}`];
    return this.startBrokerWith(id, ['start', ...location, ...set], program);
  }

  /** Like `startBroker`, but the caller gives all arguments, such as a properties file with other listeners. */
  async startBrokerWith(id: number, args: readonly string[], program = BROKER_BIN): Promise<NodeProcess> {
    const node = this.spawn(id, [process.execPath, program, ...args]);
    const failure = await whyNotReady(node);
    if (failure !== undefined) {
      node.child.kill('SIGKILL');
      throw new Error(`node ${id} ${failure}:\n${node.lines.join('\n')}`);
    }
    this.running.add(id);
    return node;
  }

  /** The node's latest process, also while it is starting and after it has exited. */
  process(id: number): NodeProcess {
    const node = this.#latest.get(id);
    if (node === undefined) throw new Error(`node ${id} has never been started`);
    return node;
  }

  isAlive(id: number): boolean {
    const child = this.#latest.get(id)?.child;
    return child?.exitCode === null && child.signalCode === null;
  }

  /** A node's last log lines, for a failure message. */
  log(id: number, lines = 40): string {
    return (this.#latest.get(id)?.lines ?? []).slice(-lines).join('\n');
  }

  /** Sends SIGKILL before it returns, and resolves after the exit. */
  async kill(id: number): Promise<void> {
    await this.#signal(id, 'SIGKILL')?.ended;
  }

  /** Sends SIGTERM, and resolves after the exit. */
  async stop(id: number): Promise<void> {
    await this.#signal(id, 'SIGTERM')?.ended;
  }

  pause(id: number): void {
    this.#signal(id, 'SIGSTOP');
  }

  resume(id: number): void {
    this.#signal(id, 'SIGCONT');
    this.running.add(id);
  }

  async close(): Promise<void> {
    for (const { child } of this.#alive) child.kill('SIGKILL');
    await Promise.all([...this.#alive].map(({ ended }) => ended));
    process.off('exit', this.#onExit);
    this.removeData();
  }

  /** Runs any command as the node's process. */
  protected spawn(id: number, [file, ...args]: readonly string[]): NodeProcess {
    const { NODE_OPTIONS: _ours, ...inherited } = process.env;
    // A Trunkline broker then exits when the IPC channel closes, even if this process is killed.
    const env = { ...inherited, TRUNKLINE_ENDS_WITH_PARENT: 'true' };
    const child = spawn(file!, args, { env, stdio: ['ignore', 'pipe', 'pipe', 'ipc'] });
    const lines: string[] = [];
    for (const stream of [child.stdout!, child.stderr!])
      createInterface(stream).on('line', (line) => lines.push(line) > MAX_LINES && lines.shift());
    const node = { child, lines, ended: new Promise<number | null>((resolve) => child.once('close', resolve)) };
    this.#latest.set(id, node);
    this.#alive.add(node);
    void node.ended.then(() => this.#alive.delete(node));
    return node;
  }

  protected removeData(): void {
    // Retries, because a process that was just killed may still be writing.
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }

  #signal(id: number, signal: NodeJS.Signals): NodeProcess | undefined {
    this.running.delete(id);
    const node = this.#latest.get(id);
    node?.child.kill(signal);
    return node;
  }
}

/** Resolves with undefined once a broker is ready. */
function whyNotReady({ child, ended }: NodeProcess): Promise<string | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, READY_TIMEOUT_MS, `was not ready within ${READY_TIMEOUT_MS} ms`);
    void ended.then((code) => resolve(`exited with ${code} before it was ready`)).finally(() => clearTimeout(timer));
    createInterface(child.stdout!).on('line', (line) => line.startsWith('ready') && resolve(undefined));
  });
}
