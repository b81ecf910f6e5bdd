import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect, it } from '@jest/globals';
import { Bus, json, topic } from '@trunkline/bus';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { describeUnless, startRedis, until } from '@trunkline/testing';
import { FIRST_RELEASE, SECOND_RELEASE, SourceTree, whyUnavailable } from '../release.mjs';
import { whyNoRedis } from '../requirements.mjs';

const PROGRAM = fileURLToPath(new URL('limits-subscriber.mjs', import.meta.url));
const LIMITS = { concurrency: 2, globalConcurrency: 3, rate: { count: 1, perMs: 1_000 } };

for (const commit of [FIRST_RELEASE, SECOND_RELEASE]) {
  describeUnless(whyUnavailable(commit) ?? whyNoRedis, `a subscriber of ${commit}`, () => {
    it('takes neither a stored limit for a pause nor its removal for a resume', async () => {
      const [tree, server] = [SourceTree.released(commit), await startRedis()];
      const engine = redis({ url: server.url });
      const bus = new Bus({ service: 'billing', engine, clock: nodeClock, random: nodeRandom });
      const [orders, marker] = ['orders', 'marker'].map((name) => bus.group(topic(name, json())));
      let child;
      const next = async () => (await once(child, 'message'))[0];
      const ask = () => (child.send('report'), next());
      // The marker's record follows the others in one partition, so they have been read once it has taken effect.
      const stateAfterMarker = async (state) => {
        await (state === 'paused' ? marker.pause() : marker.resume());
        await until('the marker has arrived', async () => (await ask()).marker === state, 15_000);
        return await ask();
      };
      try {
        await bus.start();
        await orders.setLimits(LIMITS);
        child = fork(await tree.bundle(PROGRAM), [server.url], { execArgv: [] });
        expect(await next()).toMatchObject({ state: 'running', isPaused: false });
        await orders.setLimits(LIMITS);
        expect(await stateAfterMarker('paused')).toMatchObject({ state: 'running', isPaused: false });
        await orders.pause();
        await orders.clearLimits();
        expect(await stateAfterMarker('running')).toMatchObject({ state: 'paused', isPaused: true });
      } finally {
        child?.kill('SIGKILL');
        await bus.close();
        await server.close();
        tree.close();
      }
    });
  });
}
