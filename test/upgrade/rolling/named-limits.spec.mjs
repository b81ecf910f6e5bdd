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

  it('keep their holds and the rates through a rollback and the next upgrade', async () => {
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
    expect(await until('the permits are loaded', () => acquire(released), WAIT_MS)).toMatchObject({ isAcquired: true });
    expect(await acquire(released)).toMatchObject({ isAcquired: false });
    expect((await spend(released, 'try', 1)).nextMs).toBeGreaterThan(0.9 * HOUR_MS);
    await broker.stop();

    await deployment.startBroker('new', 1, port);
    const { nextMs } = await until('the debts are loaded', () => spend(rates, 'try', 1), WAIT_MS);
    expect(nextMs).toBeGreaterThan(0.9 * HOUR_MS);
  });
});
