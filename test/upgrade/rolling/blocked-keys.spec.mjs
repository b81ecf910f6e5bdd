import { fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from '@jest/globals';
import { Bus, fixed, json, topic } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until } from '@trunkline/testing';
import { SourceTree, THIRD_RELEASE, whyUnavailable } from '../release.mjs';
import { whyNoRedis } from '../requirements.mjs';

const PROGRAM = fileURLToPath(new URL('ledger-subscriber.mjs', import.meta.url));
const Postings = topic('postings', json(), { partitions: 1 });
const BLOCKED = Array.from({ length: 4_200 }, (_, event) => event);
const WAIT_MS = 30_000;

describeUnless(whyUnavailable(THIRD_RELEASE) ?? whyNoRedis, `a subscriber of ${THIRD_RELEASE}`, () => {
  it.each(['broker', 'redis'])(
    'loses none of the parked events that it inherits, and prevents a move (%s)',
    async (name) => {
      const tree = SourceTree.released(THIRD_RELEASE);
      const server = await (name === 'redis'
        ? startRedis()
        : EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' }));
      const engine = name === 'redis' ? redis({ url: server.url }) : server.engine();
      const bus = new Bus({ service: 'ledger', engine, clock: nodeClock, random: nodeRandom });
      const handle = (event) => (event === 0 ? Promise.reject(new Error('locked')) : undefined);
      const current = bus.subscribe(Postings, handle, { retry: { attempts: 100, backoff: fixed(500) } });
      const handled = [];
      let child;
      try {
        await bus.start();
        await Promise.all(BLOCKED.map((event) => bus.publish(Postings, event, { key: 'locked' })));
        await bus.publish(Postings, 'other', { key: 'other' });
        await until('the other key is handled', () => current.health().handled === 1, WAIT_MS);
        await current.close(WAIT_MS);
        child = fork(await tree.bundle(PROGRAM), [server.url ?? server.bootstrap], { execArgv: [] });
        child.on('message', (event) => event === 'other' || handled.push(event));
        await until('the key has caught up', () => handled.length >= BLOCKED.length, WAIT_MS);

        const group = bus.group(Postings);
        await group.pause();
        await expect(group.moveTo('earliest', { timeoutMs: 300 })).rejects.toThrow('earlier release');
        await group.resume();
        await bus.publish(Postings, 'last', { key: 'locked' });
        await until('it has resumed', () => handled.includes('last'), WAIT_MS);
        expect(handled).toEqual([...BLOCKED, 'last']);
      } finally {
        child?.kill('SIGKILL');
        await bus.close();
        await server.close();
        tree.close();
      }
    },
  );
});
