import { type SpawnSyncReturns, spawnSync } from 'node:child_process';
import { freePort } from '@trunkline/test-support';
import { CommandLine } from '../command.js';
import { BROKER_BIN, NodeProcesses, type Settings, votersOf } from '../node-processes.js';

/** Broker processes on this machine, of which 1 to 3 are the configured voters. */
export class Nodes extends NodeProcesses {
  readonly cli = new CommandLine(() => ({ TRUNKLINE_BROKERS: this.bootstrap }));

  private constructor(
    private readonly ports: readonly number[],
    private readonly script: string,
  ) {
    super();
  }

  static async create(count: number, script = BROKER_BIN): Promise<Nodes> {
    const ports: number[] = [];
    while (ports.length < count) ports.push(await freePort());
    return new Nodes(ports, script);
  }

  /** The addresses of the nodes that run. */
  get bootstrap(): string {
    return this.ports.flatMap((_, index) => (this.isAlive(index + 1) ? this.address(index + 1) : [])).join();
  }

  address(id: number): string {
    return `127.0.0.1:${this.ports[id - 1]}`;
  }

  format(id: number, clusterId: string, ...flags: string[]): void {
    this.formatBroker(id, clusterId, this.script, flags);
  }

  /** Runs a `trunkline-broker` command that ends by itself. */
  offline(...args: string[]): SpawnSyncReturns<string> {
    return spawnSync(process.execPath, [this.script, ...args], { encoding: 'utf8', env: {} });
  }

  async start(id: number, settings: Settings = {}): Promise<void> {
    const voters =
      id <= 3 || String(settings['process.roles']).includes('controller') ? new Set([1, 2, 3, id]) : [1, 2, 3];
    const all = {
      'node.id': String(id),
      'process.roles': id <= 3 ? 'broker,controller' : 'broker',
      'controller.quorum.voters': votersOf([...voters], (voter) => this.address(voter)),
      'controller.listener.names': 'PLAINTEXT',
      ...settings,
    };
    await this.startBroker(id, this.ports[id - 1]!, all, this.script);
  }
}
