import { afterEach, beforeEach } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, freePort, startRedis, whyLeftOut } from '@trunkline/test-support';
import { startTrunkline } from '../../conformance/engines/trunkline-process.js';
import { Deployment } from './deployment.js';

interface Server {
  readonly engine: () => BusEngine;
  close(): Promise<void>;
}

const SERVERS: Record<string, () => Promise<Server>> = {
  async broker() {
    const broker = await startTrunkline(await freePort());
    return { engine: () => kafka({ brokers: [broker.bootstrap] }), close: () => broker.close() };
  },
  async Redis() {
    const server = await startRedis();
    return { engine: () => redis({ url: server.url }), close: () => server.close() };
  },
};

/** Defines tests for the broker and for Redis. Each test has its own deployment, on a new server with default settings. */
export function describeDeploys(define: (current: () => Deployment) => void): void {
  for (const [name, startServer] of Object.entries(SERVERS)) {
    describeUnless(name === 'Redis' ? whyLeftOut('redis-server') : undefined, `on ${name}`, () => {
      let server: Server;
      let deployment: Deployment;
      beforeEach(async () => {
        server = await startServer();
        deployment = new Deployment(server.engine);
      });
      afterEach(() => deployment.close().finally(() => server.close()));
      define(() => deployment);
    });
  }
}
