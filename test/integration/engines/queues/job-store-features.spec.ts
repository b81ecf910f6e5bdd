import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { OutgoingMessage } from '@trunkline/bus/engine';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { KafkaEngine } from '@trunkline/engine-kafka';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { DEMAND, JobNetwork, NEVER, job, join, leaseOf, openQueue } from '../job-store-fixture.js';

let broker: EmbeddedBroker;
let engine: KafkaEngine;
let names = 0;

beforeAll(async () => void (broker = await EmbeddedBroker.start({ memory: true })));
afterEach(() => engine.close());
afterAll(() => broker.close());

async function start(partitions?: number) {
  const [network, channel] = [new JobNetwork(), `queue-${++names}`];
  engine = new KafkaEngine({ brokers: [broker.bootstrap] }, { network, defer: (run) => void setImmediate(run) });
  await engine.start();
  return { network, channel, queue: await openQueue(engine, channel, partitions) };
}

async function admissionsOf(...messages: OutgoingMessage[]): Promise<string[]> {
  const admissions: string[] = [];
  await engine.publish(messages.map((message, at) => ({ ...message, onAdmission: (one) => (admissions[at] = one) })));
  return admissions;
}

const range = (length: number) => Array.from({ length }, (_, at) => at);

describe('admissions', () => {
  it('cost no request while nothing is discarded, and one for a batch otherwise', async () => {
    const { network, channel } = await start();
    const jobs = (count: number) => range(count).map((at) => job(channel, '', { id: `${at}` }));
    const before = network.count('JobExchange');
    expect(await admissionsOf(...jobs(64))).toEqual(Array(64).fill('added'));
    expect(network.count('JobExchange')).toBe(before);
    expect(await admissionsOf(...jobs(65))).toEqual([...Array(64).fill('taken'), 'added']);
    expect(network.count('JobExchange')).toBe(before + 1);
  });

  it('cover deduplicated sends', async () => {
    const { channel } = await start();
    const send = (dedupeId: string, id: string) => ({
      ...job(channel, '', { id }),
      dedupe: { id: dedupeId, windowMs: 60_000 },
    });
    const admissions = await admissionsOf(send('x', 'a'), send('x', 'b'), send('y', 'a'), send('z', 'c'));
    expect(admissions).toEqual(['added', 'taken', 'taken', 'added']);
  });

  it('are reported for the sends that a close flushes', async () => {
    const { channel } = await start();
    const admissions = admissionsOf(job(channel, '', { id: 'a' }), job(channel, '', { id: 'a' }));
    await engine.close();
    expect(await admissions).toEqual(['added', 'taken']);
  });
});

describe('watching', () => {
  it('follows 1,000 jobs on one connection', async () => {
    const { network, channel, queue } = await start();
    await engine.publish(range(1_000).map((at) => job(channel, '', { id: `${at}` })));
    const worker = await join(queue);
    const { jobs } = await worker.claim({ ...DEMAND, count: 1_000 }, NEVER);
    const watches = jobs.map(({ id, record: { offset } }) =>
      queue.watch(id!, { offset, outputs: 0, state: 'running', starts: 1 }, NEVER),
    );
    await Promise.all(jobs.map((one) => worker.emit(leaseOf(one), 0, [utf8(one.id!.padEnd(300))])));
    const outputs = (await Promise.all(watches)).map((report) => fromUtf8(report!.outputs[0]!.value).trim());
    expect({ outputs, connections: network.links.size }).toEqual({ outputs: jobs.map(({ id }) => id), connections: 1 });
  });

  it('stores output once if its response is lost', async () => {
    const { network, channel, queue } = await start();
    await engine.publish([job(channel, '', { id: 'watched' })]);
    const worker = await join(queue);
    const [leased] = (await worker.claim(DEMAND, NEVER)).jobs;
    // Both calls share a request, and their results a response.
    network.cutsAt = 'watched';
    const [admission] = await Promise.all([worker.emit(leaseOf(leased!), 0, [utf8('row')]), queue.lookup('watched')]);
    const { outputCount } = (await queue.watch('watched', undefined, NEVER))!;
    expect({ admission, outputCount, cutsAt: network.cutsAt }).toEqual({ admission: 'stored', outputCount: 1 });
  });

  it('covers the jobs of every partition', async () => {
    const { channel, queue } = await start(3);
    let { cursor } = await queue.updates(undefined, NEVER);
    for (const partition of [2, 0, 1]) {
      const waiting = queue.updates(cursor, NEVER);
      await queue.stats();
      await engine.publish([job(channel, '', { id: `in ${partition}`, partition })]);
      const page = await waiting;
      expect(page).toMatchObject({ updates: [{ id: `in ${partition}`, state: 'waiting' }], hasGap: false });
      cursor = page.cursor;
    }
    const { offset } = (await queue.watch('in 2', undefined, NEVER))!.job;
    const watching = queue.watch('in 2', { offset, outputs: 0, state: 'waiting', starts: 0 }, NEVER);
    await queue.stats();
    await queue.change('in 2', 'cancel');
    expect((await watching)?.job).toMatchObject({ offset, state: 'cancelled' });
    expect(await queue.clean({ state: 'cancelled', olderThanMs: 0 })).toBe(1);
  });
});
