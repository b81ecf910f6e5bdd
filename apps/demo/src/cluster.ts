import { join } from 'node:path';
import type { DemoConfig } from './config.js';
import { BROKER_PROGRAM, Service } from './service.js';

/** How long a broker that has exited stays down, so that the user can see its absence in the console. */
export const RESTART_DELAY_MS = 10_000;

/** Runs the brokers of `--cluster` with the broker's `cluster` command, and restarts each one that exits. */
export class Cluster {
  /** The running `cluster` and `start-node` commands. Each exits with the last of its brokers. */
  readonly #commands = new Set<Service>();
  /** The running brokers, by id. */
  readonly #brokers = new Map<number, { readonly pid: number; readonly command: Service }>();
  readonly ready: Promise<void>;
  #stopping = false;

  constructor(
    private readonly config: DemoConfig,
    private readonly log: (line: string) => void,
  ) {
    const args = ['--nodes', String(config.brokerPorts.length), '--base-port', String(config.brokerPort)];
    this.ready = this.#run(args).ready;
  }

  /** Undefined while the broker is down. */
  pidOf(id: number): number | undefined {
    return this.#brokers.get(id)?.pid;
  }

  /** Kills a broker with SIGKILL. It stays down until {@link restart} is called. */
  kill(id: number): void {
    const pid = this.pidOf(id);
    if (pid === undefined) throw new Error(`broker ${id} is not running`);
    this.#brokers.delete(id);
    process.kill(pid, 'SIGKILL');
  }

  restart(id: number, onReady?: () => void): void {
    if (this.#stopping) return;
    this.#run(['start-node', String(id)]).ready.then(onReady, (reason: Error) => {
      this.log(`warning: broker ${id} did not start: ${reason.message}`);
      this.#onBrokerExit(id);
    });
  }

  /** Stops the brokers, and kills those that are still running after `timeoutMs`. */
  async stop(timeoutMs: number): Promise<void> {
    this.#stopping = true;
    const stopCommands = (): Promise<unknown> =>
      Promise.all([...this.#commands].map((command) => command.stop(2 * timeoutMs)));
    // A command kills its brokers at its second SIGTERM. Killing the command itself would leave them running.
    const killTimer = setTimeout(() => void stopCommands(), timeoutMs);
    await stopCommands();
    clearTimeout(killTimer);
  }

  #run(args: readonly string[]): Service {
    let isReady = false;
    const onExit = (): void => {
      this.#commands.delete(command);
      for (const [id, broker] of this.#brokers) if (isReady && broker.command === command) this.#onBrokerExit(id);
    };
    const onLine = (line: string): void => {
      const [, id, pid] = /^node (\d+)(?:: process (\d+)| exited)/.exec(line) ?? [];
      if (line.startsWith('ready')) isReady = true;
      else if (pid !== undefined) this.#brokers.set(Number(id), { pid: Number(pid), command });
      else if (this.#brokers.get(Number(id))?.command === command) this.#onBrokerExit(Number(id));
    };
    const allArgs = ['cluster', ...args, '--data-dir', join(this.config.dataDir, 'brokers')];
    const command = new Service('trunkline-broker cluster', BROKER_PROGRAM, allArgs, {}, onExit, onLine);
    this.#commands.add(command);
    return command;
  }

  #onBrokerExit(id: number): void {
    this.#brokers.delete(id);
    this.log(`broker ${id} has exited; it starts again in ${RESTART_DELAY_MS / 1_000} s`);
    const onReady = (): void => this.log(`broker ${id} is running again, as process ${this.pidOf(id)}`);
    setTimeout(() => this.restart(id, onReady), RESTART_DELAY_MS);
  }
}
