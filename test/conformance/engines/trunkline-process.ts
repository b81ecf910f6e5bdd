import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startBrokerProcess } from '@trunkline/test-support';
import type { KillableServer } from './kafka-failures.js';

/** Starts the broker in its own process, with a temporary data directory that `close` removes. */
export async function startTrunkline(
  port: number,
  settings: Readonly<Record<string, string>> = {},
): Promise<KillableServer> {
  const dataDir = await mkdtemp(join(tmpdir(), 'trunkline-engines-'));
  const start = () => startBrokerProcess(port, dataDir, { 'http.listener': 'off', ...settings });
  let broker = await start();
  return {
    bootstrap: `127.0.0.1:${port}`,
    get pid() {
      return broker.child.pid ?? -1;
    },
    kill: () => broker.kill(),
    start: async () => {
      broker = await start();
    },
    close: async () => {
      await broker.kill();
      await rm(dataDir, { recursive: true, force: true });
    },
  };
}
