import { expect, it } from '@jest/globals';
import type { ClaimedJob } from '@trunkline/bus/engine';
import { JobMachine, jobOptionsOf } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import { describeUnless, whyLeftOut } from '@trunkline/test-support';
import { NOW, claim, complete, drain, fixture, job, leaseOf, openQueue } from './redis-job-store-fixture.js';

const TENANTS = 120;
const JOBS = 10 * TENANTS;

describeUnless(whyLeftOut('redis-server'), 'large requests to the job store on Redis', () => {
  it('picks among many tenants like JobMachine', async () => {
    const random = new SeededRandom(1);
    const now = { wallMs: 1_800_000_000_000, monotonicMs: 0 };
    const { engine, queue, join } = await openQueue(await fixture.server(), { jobTimeMs: () => now.wallMs });
    const [worker, machine] = [await join(), new JobMachine({})];
    for (let index = 10; index < TENANTS; index++) {
      const limits = { weight: 1 + random.below(3), concurrency: 1 + random.below(4) };
      await queue.tenants.change(`tenant-${index}`, limits);
      machine.changeTenant(`tenant-${index}`, limits, now);
    }
    const messages = Array.from({ length: JOBS }, (_, offset) => {
      const tenant = random.chance(5) ? '' : `tenant-${random.below(TENANTS)}`;
      const message = job('', { tenant, priority: 1 + random.below(2) });
      machine.add({ ...jobOptionsOf(message.headers), offset, bytes: 0, timestampMs: now.wallMs, key: null }, now);
      return message;
    });
    await engine.publish(messages);

    let leased: ClaimedJob[] = [];
    for (let number = 0, left = JOBS; left > 0; number++) {
      const demand = { count: 1 + random.below(200), bytes: 1e6, perKeyMax: 1 };
      const { jobs } = await worker.claim(demand, NOW);
      const expected = machine.claim({ ...demand, worker: 'w', number, leaseMs: 30_000 }, now);
      expect(jobs.map(({ record }) => record.offset)).toEqual(expected.map(({ offset }) => offset));
      left -= jobs.length;
      // Some jobs stay leased, so that the tenants' loads differ.
      const ended = [...leased, ...jobs].filter(() => random.chance(60));
      leased = [...leased, ...jobs].filter((each) => !ended.includes(each));
      await complete(worker, ended);
      for (const { token } of ended) machine.settle({ kind: 'complete', token }, now);
    }
  });

  it('purges jobs that were sent together, except those that have run, and frees their keys', async () => {
    const { engine, queue, join } = await openQueue(await fixture.server());
    const worker = await join();
    const ids = Array.from({ length: 200 }, (_, at) => `job-${at}`);
    await engine.publish(ids.map((id) => job(id, { id }, id)));
    await complete(worker, await claim(worker, 10));

    expect(await queue.purge({ states: ['waiting'] })).toBe(190);

    const states = await Promise.all(ids.map(async (id) => (await queue.lookup(id))?.state));
    expect(states).toEqual(ids.map((_, at) => (at < 10 ? 'completed' : 'cancelled')));
    await engine.publish(ids.map((id) => job(`next-${id}`, {}, id)));
    expect(await drain(worker)).toEqual(ids.map((id) => `next-${id}`));
  });

  it("returns each job's own result when jobs are sent, claimed and completed together", async () => {
    const { engine, queue, join } = await openQueue(await fixture.server());
    const worker = await join();
    const results = ['first', undefined, 'third', 'last'];
    const ids = results.map((_, at) => `job-${at}`);
    await engine.publish(ids.map((id) => job('', { id })));
    const jobs = await claim(worker);

    await worker.settle(
      jobs.map((each, at) => ({
        kind: 'complete',
        ...leaseOf(each),
        ...(results[at] && { result: utf8(results[at]) }),
      })),
    );

    const found = await Promise.all(ids.map((id) => queue.lookup(id)));
    expect(found.map((each) => each?.state)).toEqual(ids.map(() => 'completed'));
    expect(found.map((each) => each?.result && fromUtf8(each.result))).toEqual(results);
  });

  it('serves concurrent lookups with few scripts, each of which returns a limited size', async () => {
    const server = await fixture.server();
    const { engine, queue } = await openQueue(server);
    const ids = Array.from({ length: 1_500 }, (_, index) => `job-${index}`);
    const valueOf = (index: number) => ids[index]!.padEnd(index < 20 ? 500_000 : 0);
    const isKnown = (index: number) => index % 7 !== 6;
    await engine.publish(ids.flatMap((id, at) => (isKnown(at) ? job(valueOf(at), { id }) : [])));
    await queue.lookup('loads the script');
    server.cli('config', 'set', 'slowlog-log-slower-than', '0', 'slowlog-max-len', '10000');

    const found = await Promise.all(ids.map((id, at) => queue.lookup(id, { withRecord: at !== 30 })));

    const wrong = ids.filter((id, at) => {
      const value = found[at]?.record && fromUtf8(found[at].record.value!);
      if (!isKnown(at)) return found[at] !== undefined;
      return found[at]?.id !== id || value !== (at === 30 ? undefined : valueOf(at));
    });
    const scripts = server.cli('slowlog', 'get', '-1').match(/^evalsha\n(?:.*\n){12}.*job-\d/gim) ?? [];
    expect({ wrong, scripts: scripts.length }).toEqual({ wrong: [], scripts: 3 });
  });
});
