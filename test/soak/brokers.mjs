import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { startApacheKafka } from '../../libs/test-support/dist/apache-kafka.js';
import { startBrokerProcess } from '../../libs/test-support/dist/process-fixture.js';
import { startRedis } from '../../libs/test-support/dist/redis-server.js';

/** Brokers by name. Each can be killed and restarted with the same data and address. */
export const brokers = {
  async trunkline(port) {
    const dir = mkdtempSync(join(tmpdir(), 'trunkline-soak-'));
    const settings = { 'auto.create.topics.enable': 'false', 'group.initial.rebalance.delay.ms': '0' };
    const remove = () => rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
    let running;
    const start = async () => {
      process.off('exit', remove);
      const starting = startBrokerProcess(port, dir, settings);
      // The fixture's own 'exit' handler kills the process. Register this one after it, to remove the files last.
      process.once('exit', remove);
      running = await starting;
    };
    await start();
    return {
      bootstrap: `127.0.0.1:${port}`,
      kill: () => running.kill(),
      start,
      async close() {
        await running.kill();
        process.off('exit', remove);
        remove();
      },
    };
  },
  /** Needs the jars that `npm run kafka:jars` downloads. */
  kafka: (port) => startApacheKafka({ port }),
  /** Only for the bus soak. Redis syncs each write before it responds, and uses a free port instead of `port`. */
  async redis() {
    const server = await startRedis();
    return {
      bootstrap: server.url,
      kill: () => server.kill(),
      start: () => server.start(),
      close: () => server.close(),
    };
  },
};
