import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { describeUnless, freePort, itUnless, startRedis } from '@trunkline/testing';
import { expectRepairsUnsupported } from '../../missing-repairs.mjs';
import { THIRD_RELEASE, whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { Deployment, buildVersions } from '../deployment.mjs';
import * as current from './library.mjs';

const LIBRARY = fileURLToPath(new URL('library.mjs', import.meta.url));

describeUnless(whyUnavailable(THIRD_RELEASE), 'repairs beside the third release', () => {
  const resources = [];
  let versions;
  let released;

  beforeAll(async () => {
    versions = await buildVersions(THIRD_RELEASE, LIBRARY);
    released = await import(versions.old.service);
  });
  afterEach(async () => {
    for (const resource of resources.splice(0).toReversed()) await resource.close();
  });
  afterAll(() => versions?.close());

  const closedLater = (resource) => (resources.push(resource), resource);
  const refundsOf = ({ queue, text }, options) =>
    queue('refunds', text(), { tracked: true, result: text(), ...options });

  async function startBus(library, { port, url }) {
    const engine = url === undefined ? library.kafka({ brokers: [`127.0.0.1:${port}`] }) : library.redis({ url });
    const bus = new library.Bus({ service: 'shop', engine, clock: library.nodeClock, random: library.nodeRandom });
    await closedLater(bus).start();
    return bus;
  }

  async function repairWithCurrent(server, options) {
    const bus = await startBus(current, server);
    const Refunds = refundsOf(current, { ...options, keepPayloads: true });
    const worker = bus.work(Refunds, () => Promise.reject(new current.Reject('closed')));
    for (const id of ['corrected', 'failed', 'removed']) {
      await bus.enqueue(Refunds, 'old account', { id, retry: { attempts: 7 } });
      await expect(bus.job(Refunds, id).result()).rejects.toThrow('closed');
    }
    await worker.close(10_000);
    await bus.job(Refunds, 'corrected').retry({ payload: 'new account' });
    await bus.job(Refunds, 'removed').remove();
    await bus.close();
  }

  async function finishWithReleased(server, options) {
    const bus = await startBus(released, server);
    const Refunds = refundsOf(released, options);
    bus.work(Refunds, (account) => account);
    expect(await bus.job(Refunds, 'corrected').result()).toBe('new account');
    expect((await bus.job(Refunds, 'failed').status()).error).toEqual({ code: 'REJECTED', text: 'closed' });
    const retrying = bus.job(Refunds, 'removed').retry();
    expect(await retrying.catch(({ code }) => code)).toBe(options === undefined ? false : 'PAYLOAD_LOST');
  }

  it('are loaded by its broker, which rejects further ones', async () => {
    const [deployment, port] = [closedLater(new Deployment(versions)), await freePort()];
    await (await deployment.startBroker('old', 1, port)).stop();
    const upgraded = await deployment.startBroker('new', 1, port);
    await repairWithCurrent({ port });
    await upgraded.stop();
    await deployment.startBroker('old', 1, port);
    await finishWithReleased({ port });
    await expectRepairsUnsupported(await startBus(current, { port }));
  });

  for (const [store, options] of Object.entries({ job: undefined, 'log-based': { sharing: 'partitions' } })) {
    itUnless(whyNoRedis, `hold for its workers on Redis, in the ${store} store`, async () => {
      const server = closedLater(await startRedis());
      await repairWithCurrent(server, options);
      await finishWithReleased(server, options);
    });
  }
});
