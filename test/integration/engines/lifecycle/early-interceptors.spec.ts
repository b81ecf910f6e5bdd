import { describe } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { describeUnless, freePort, startRedis, whyLeftOut, withoutRouters } from '@trunkline/test-support';
import { earlyInterceptorCases } from '../../early-interceptors.js';
import { System } from '../../transport/system.js';

// Without routers, requests are records, as they are on Apache Kafka.
describe.each(['with', 'without'])('on the broker, %s routers,', (routers) => {
  const system: System = new System(async () => {
    const broker = await EmbeddedBroker.start({ memory: true, listeners: `PLAINTEXT://127.0.0.1:${await freePort()}` });
    system.open.push(broker);
    const engine = kafka({ brokers: [broker.bootstrap] });
    return routers === 'with' ? engine : withoutRouters(engine);
  });
  earlyInterceptorCases(system);
});

describeUnless(whyLeftOut('redis-server'), 'on Redis,', () => {
  const system: System = new System(async () => {
    const server = await startRedis();
    system.open.push(server);
    return redis({ url: server.url });
  });
  earlyInterceptorCases(system);
});
