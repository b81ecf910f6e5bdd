import { until } from '@trunkline/test-support';
import { Network } from '../cluster/network/network.js';
import { NodeProcesses } from '../node-processes.js';
import { startRepairing } from './systems.js';

/** One Redis that syncs every write, in its own network namespace. */
export class NetworkedRedis extends NodeProcesses {
  readonly ids = [1];
  readonly network = new Network(this.ids);
  readonly url = `redis://${this.network.address(1)}`;

  constructor(private readonly redisDir: string) {
    super(process.env['TRUNKLINE_ISOLATED_DIR']);
  }

  start(id: number): Promise<void> {
    const listener = ['--bind', this.network.address(id), '--protected-mode', 'no'];
    const storage = ['--dir', this.redisDir, '--appendonly', 'yes', '--appendfsync', 'always'];
    return startRepairing(this.redisDir, async () => {
      const command = this.network.commandOn(id, ['redis-server', ...listener, ...storage]);
      const { child, lines, ended } = this.spawn(id, command);
      const isReady = () => lines.some((line) => line.includes('Ready to accept connections'));
      await until('Redis has started', () => isReady() || child.exitCode !== null || child.killed, 60_000);
      if (child.exitCode !== null) throw new Error(`Redis exited with ${await ended}:\n${this.log(id)}`);
    });
  }

  override async close(): Promise<void> {
    await super.close();
    this.network.close();
  }
}
