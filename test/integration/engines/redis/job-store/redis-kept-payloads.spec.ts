import { expect, it } from '@jest/globals';
import { DEFAULT_JOB_RETENTION } from '@trunkline/job-store';
import { fromUtf8 } from '@trunkline/kernel';
import { describeUnless, until, whyLeftOut } from '@trunkline/test-support';
import { drain, fixture, job, keyOf, openQueue } from './redis-job-store-fixture.js';

describeUnless(whyLeftOut('redis-server'), 'kept payloads on Redis', () => {
  it('outlast the sweep and the end of the setting, and are deleted with their jobs', async () => {
    const server = await fixture.server();
    const { engine, queue, join } = await openQueue(server, { replayMs: 1 });
    await engine.publish(['a', 'b', 'c'].map((id) => job(id, { id })));
    await drain(await join({ retention: { ...DEFAULT_JOB_RETENTION, keepsPayloads: true } }));
    await engine.publish([job('d', { id: 'd' })]);
    await drain(await join({ retention: DEFAULT_JOB_RETENTION }));
    const entries = () => Number(server.cli('xlen', keyOf('log')));
    await until('a sweep', () => queue.clean({ state: 'failed', olderThanMs: 0 }).then(() => entries() < 4));
    expect(entries()).toBe(3);
    expect(await queue.admin.change('b', 'remove')).toBe(true);
    expect({ entries: entries(), value: fromUtf8((await queue.record(2))!.value!) }).toEqual({
      entries: 2,
      value: 'c',
    });
    await queue.clean({ state: 'completed', olderThanMs: 0 });
    expect(entries()).toBe(0);
  });
});
