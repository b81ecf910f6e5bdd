import { expect, it } from '@jest/globals';
import { describeUnless, itUnless } from '@trunkline/test-support';
import { whyUnavailable } from '../../release.mjs';
import { whyNoRedis } from '../../requirements.mjs';
import { JobsFixture } from './fixture.mjs';
import { expectGuarantees } from './guarantees.mjs';

const QUEUE = 'tracked';
/** Its second attempt resumes from a checkpoint. */
const JOB = { rows: 3, failures: 1 };
const OUTPUT = [1, 1, 2].map((attempt, row) => ({ attempt, value: { row } }));

describeUnless(whyUnavailable(), 'a log-based queue with output', () => {
  const fixture = new JobsFixture({ jobStore: false });

  async function expectOutput(service, id) {
    const events = await service.run('watch', QUEUE, id);
    expect(events.filter(({ type }) => type === 'output')).toMatchObject(OUTPUT);
    expect(events.at(-1)).toMatchObject({ type: 'state', value: 'completed', attempt: 2 });
  }

  async function adopt(engine) {
    await fixture.startServer(engine);
    const oldSender = await fixture.startSender('old');
    await fixture.upgradeServer();
    await oldSender.run('enqueue', QUEUE, { id: 'before', ...JOB });
    await oldSender.stop();
    await expect(fixture.migrate(QUEUE)).rejects.toThrow('it has 1 waiting job(s)');

    const before = await fixture.startWorker('new', [QUEUE], {
      hasOutput: true,
      workOptions: { requireOutput: false },
    });
    await expectOutput(before, 'before');
    await before.stop();
    await fixture.migrate(QUEUE);
    const worker = await fixture.startWorker('new', [QUEUE], { hasOutput: true });
    await worker.run('enqueue', QUEUE, { id: 'after', ...JOB });
    for (const id of ['before', 'after']) await expectOutput(worker, id);
    expectGuarantees(fixture, ['before', 'after']);
  }

  it('keeps the output of jobs before and after its migration on a broker', () => adopt('broker'));

  itUnless(whyNoRedis, 'keeps the output of jobs before and after its migration on Redis', () => adopt('Redis'));
});
