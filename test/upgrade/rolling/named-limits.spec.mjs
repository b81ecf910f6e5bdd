import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { kafka } from '@trunkline/engine-kafka';
import { describeUnless, freePort, until } from '@trunkline/test-support';
import { whyUnavailable } from '../release.mjs';
import { Deployment, buildVersions } from './deployment.mjs';

const HOUR_MS = 3_600_000;
const WAIT_MS = 60_000;

describeUnless(whyUnavailable(), 'named limits beside a broker of the release', () => {
  let versions;
  let deployment;
  const engines = [];
  beforeAll(async () => {
    versions = await buildVersions();
  });
  afterAll(() => versions?.close());
  beforeEach(() => {
    deployment = new Deployment(versions);
  });
  afterEach(async () => {
    await Promise.all(engines.splice(0).map((engine) => engine.close()));
    await deployment.close();
  });

  async function connect(brokers) {
    const engine = kafka({ brokers });
    engines.push(engine);
    await engine.start();
    return engine.capabilities.rates;
  }

  const spend = (rates, mode, spendMs) =>
    rates.spend({ group: 'trunkline.limit.model', name: 'ada', mode, spendMs, slackMs: 1_000 });
  const acquire = (rates) => rates.acquire({ group: 'trunkline.limit.model', name: 'bob', count: 2, perMs: HOUR_MS });

  it('are absent after a rollback, which keeps the rates, and continue after the next upgrade', async () => {
    const port = await freePort();
    const brokers = [`127.0.0.1:${port}`];
    deployment.formatNode('old', 1);
    let broker = await deployment.startBroker('new', 1, port);
    const rates = await connect(brokers);
    await until('the first spend', () => spend(rates, 'try', 500), WAIT_MS);
    await spend(rates, 'hold', HOUR_MS);
    expect(await acquire(rates)).toEqual({ isAcquired: true, nextMs: 0 });
    await broker.stop();

    broker = await deployment.startBroker('old', 1, port);
    const released = await connect(brokers);
    expect(released.spend).toBeUndefined();
    expect(await until('the permits are loaded', () => acquire(released), WAIT_MS)).toMatchObject({ isAcquired: true });
    expect(await acquire(released)).toMatchObject({ isAcquired: false });
    await expect(spend(rates, 'try', 1)).rejects.toThrow(/RatePermit/);
    await broker.stop();

    await deployment.startBroker('new', 1, port);
    const { nextMs } = await until('the debts are loaded', () => spend(rates, 'try', 1), WAIT_MS);
    expect(nextMs).toBeGreaterThan(0.9 * HOUR_MS);
  });

  it('are absent until every node of a cluster is upgraded', async () => {
    const cluster = await deployment.startCluster();
    const supported = [];
    for (const id of [1, 2, 3]) {
      await cluster.stop(id);
      await cluster.start('new', id);
      supported.push((await connect([cluster.brokers[id - 1]])).spend !== undefined);
    }
    expect(supported).toEqual([false, false, true]);
  });
});
