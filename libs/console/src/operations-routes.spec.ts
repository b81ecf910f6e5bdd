import { describe, expect, it, jest } from '@jest/globals';
import { Reject, json, queue } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { deadLetterTests } from '../test/dead-letter-tests.js';
import { OperationsFixture, WAIT_MS } from '../test/operations-fixture.js';
import { queueTests } from '../test/queue-tests.js';
import { pausedResetTests } from '../test/reset-tests.js';

jest.setTimeout(2 * WAIT_MS);

describe.each([true, false])('the operations API on the memory engine with jobStore: %s', (jobStore) => {
  const fixture = new OperationsFixture(() => memory({ jobStore }));
  queueTests(fixture);
  deadLetterTests(fixture);
  if (jobStore) pausedResetTests(fixture);

  it('says that a job was retried if only the discarding of its dead letter fails', async () => {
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
          ? Promise.reject(new Error('disk full'))
          : publish(messages, ...rest),
      );
    await expect(api.post('/queues/syncs/job/retry', { id: 'one' })).rejects.toMatchObject({
      message: expect.stringMatching(/^The job was retried, but.*disk full/),
    });
    spy.mockRestore();
    await fixture.job('syncs', 'one', 'completed');
  });

  it('has no brokers', async () => {
    expect(await fixture.api.get('/cluster')).toMatchObject({ engine: 'memory', hasBrokers: false, brokers: [] });
  });
});
