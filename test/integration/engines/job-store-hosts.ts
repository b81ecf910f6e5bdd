import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { Bus, type BusEngine } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, freePort, startRedis, whyLeftOut } from '@trunkline/test-support';
import { startTrunkline } from '../../conformance/engines/trunkline-process.js';

interface Host {
  engine(): BusEngine;
  close(): Promise<void>;
}

/** Starts a process whose clock is `skewMs` ahead of the server's. */
export type StartProcess = (skewMs?: number) => Promise<{ readonly bus: Bus; readonly engine: BusEngine }>;

const HOSTS: Record<string, () => Promise<Host>> = {
  async memory() {
    const store = new MemoryStore();
    return { engine: () => memory({ store, clock: nodeClock }), close: async () => {} };
  },
  async broker() {
    const port = await freePort();
    const broker = await startTrunkline(port);
    return { engine: () => kafka({ brokers: [`127.0.0.1:${port}`] }), close: () => broker.close() };
  },
  async Redis() {
    const server = await startRedis();
    return { engine: () => redis({ url: server.url }), close: () => server.close() };
  },
};

/** Defines tests once for each host of the job store. */
export function describeOnEachHost(define: (start: StartProcess) => void): void {
  for (const [name, startHost] of Object.entries(HOSTS)) {
    describeUnless(name === 'Redis' ? whyLeftOut('redis-server') : undefined, `on ${name}`, () => {
      const buses: Bus[] = [];
      let host: Host;
      beforeAll(async () => void (host = await startHost()), 120_000);
      afterEach(() => Promise.all(buses.splice(0).map((bus) => bus.close())));
      afterAll(() => host.close());
      define(async (skewMs = 0) => {
        const clock = { ...nodeClock, nowMs: () => Date.now() + skewMs };
        const engine = host.engine();
        const bus = new Bus({ service: 'shop', engine, clock, random: nodeRandom });
        buses.push(bus);
        await bus.start();
        return { bus, engine };
      });
    });
  }
}
