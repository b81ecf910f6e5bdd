import { describe, expect, it, jest } from '@jest/globals';
import { Reject, TrunklineError, json, queue } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { deadLetterTests } from '../test/dead-letter-tests.js';
import { OperationsFixture, WAIT_MS } from '../test/operations-fixture.js';
import { queueTests } from '../test/queue-tests.js';
import { pausedResetTests } from '../test/reset-tests.js';
import { repairTests } from '../test/repair-tests.js';

jest.setTimeout(2 * WAIT_MS);

describe.each([true, false])('the operations API on the memory engine with jobStore: %s', (jobStore) => {
  const fixture = new OperationsFixture(() => memory({ jobStore }));
  queueTests(fixture);
  deadLetterTests(fixture);
  if (jobStore) pausedResetTests(fixture);
  repairTests(fixture, jobStore);

  it('does not retry a job whose dead letter cannot be closed', async () => {
    const { app, api, engine } = fixture;
    const Syncs = queue('syncs', json<string>(), { tracked: true });
    let runs = 0;
    app.work(Syncs, () => (++runs === 1 ? Promise.reject(new Reject('no')) : undefined));
    await app.enqueue(Syncs, 'job', { id: 'one' });
    await Promise.all([fixture.job('syncs', 'one', 'failed'), fixture.openLetters('syncs.workers', 1)]);
    const publish = engine.publish.bind(engine);
    const spy = jest
      .spyOn(engine, 'publish')
      .mockImplementation((messages, ...rest) =>
        messages[0]?.channel === 'syncs.workers.redriven'
          ? Promise.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'disk full'))
          : publish(messages, ...rest),
      );
    await expect(api.post('/queues/syncs/job/retry', { id: 'one' })).rejects.toThrow('disk full');
    spy.mockRestore();
    expect(await app.job(Syncs, 'one').status()).toMatchObject({ state: 'failed', attempt: 1 });
    await api.post('/queues/syncs/job/retry', { id: 'one' });
    await fixture.job('syncs', 'one', 'completed');
  });

  it('has no brokers', async () => {
    expect(await fixture.api.get('/cluster')).toMatchObject({ engine: 'memory', hasBrokers: false, brokers: [] });
  });
});
