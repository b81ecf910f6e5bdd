import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from '@jest/globals';
import { type Bus, Reject, fixed, json, queue, text } from '@trunkline/bus';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast } from '../kit.js';
import { started } from './tracked-jobs.js';

const failWith = (message: string) => (): never => {
  throw new Error(message);
};

function mediaQueue(kit: Kit, concurrency = 4) {
  const media = queue(kit.name('media'), json<string>(), { tracked: true, concurrency, result: json<string>() });
  const resize = media.jobKind('resize', json<{ width: number }>(), { result: json<number>() });
  return { media, resize, caption: media.jobKind('caption', text(), { result: text() }) };
}

/** A started bus that keeps its queues on the log-based store. */
export async function logBasedBus(kit: Kit): Promise<Bus> {
  const bus = kit.bus('old', { engine: kit.world.engineWithoutJobStore!() });
  await bus.start();
  return bus;
}

export function describeJobKinds(kit: Kit): void {
  describe('kinds', () => {
    describeRouting(kit);
    describeSharing(kit);
    describeDeploys(kit);
    describeFailures(kit);
    describeLogBased(kit);
  });
}

function describeRouting(kit: Kit): void {
  it('have their own payloads, handlers and results, in one worker', async () => {
    const { media, resize, caption } = mediaQueue(kit);
    const bus = kit.bus('shop');
    bus.work(resize, ({ width }) => width * 2);
    bus.work(media, (job) => `plain ${job}`);
    bus.work(caption, (job) => job.toUpperCase());
    await bus.start();
    await bus.enqueue(resize, { width: 21 }, { id: 'a' });
    await bus.enqueue(caption, 'cat', { id: 'b' });
    await bus.enqueue(media, 'job', { id: 'c' });
    const results = [bus.job(resize, 'a').result(), bus.job(caption, 'b').result(), bus.job(media, 'c').result()];
    expect(await Promise.all(results)).toEqual([42, 'CAT', 'plain job']);
    expect(bus.health().lanes.map(({ name }) => name)).toEqual([`work ${media.name}`]);
    expect(await bus.jobs(media).counts()).toMatchObject({ completed: 3 });
    await expect(bus.job(resize, 'b').result()).rejects.toThrow('the job has the kind "caption"');
  });

  it('are any text, and are never confused with each other', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { tracked: true });
    const names = [
      'a',
      'A',
      'a ',
      'a:b',
      'a,b',
      'a\0b',
      'a\nb',
      '{a}',
      '}{',
      '*',
      '0',
      '\u00e9',
      'e\u0301',
      '__proto__',
    ];
    names.push('🙂'.repeat(64));
    const kinds = names.map((name) => jobs.jobKind(name, json<string>()));
    const bus = await started(kit, 'shop');
    for (const kind of kinds) await bus.enqueue(kind, kind.kindName);
    for (const kind of kinds) {
      const listed = await bus.jobs(jobs).list({ kind, payload: true });
      expect(listed.jobs).toMatchObject([{ kind: kind.kindName, payload: kind.kindName }]);
    }
    const seen: string[][] = [];
    for (const [at, kind] of kinds.entries()) {
      bus.work(kind, (job) => void seen.push([kind.kindName, job]));
      await atLeast(at + 1, seen);
    }
    expect(seen).toEqual(names.map((name) => [name, name]));
  });

  it('are decoded by history', async () => {
    const { media, resize, caption } = mediaQueue(kit);
    const bus = await started(kit, 'shop');
    await bus.enqueue(resize, { width: 1 });
    await bus.enqueue(caption, 'cat');
    const payloads: unknown[] = [];
    for (const contract of [media, caption])
      for await (const { payload } of bus.history(contract)) payloads.push(payload);
    expect(payloads).toEqual([{ width: 1 }, 'cat', 'cat']);
  });
}

function describeSharing(kit: Kit): void {
  it('share the concurrency and the pause of their queue', async () => {
    const { media, resize, caption } = mediaQueue(kit, 2);
    const bus = await started(kit, 'shop');
    const [gate, running] = [new Gate(), [] as string[]];
    bus.work(resize, () => (running.push('resize'), gate.passed.then(() => 1)));
    const worker = bus.work(caption, () => (running.push('caption'), gate.passed.then(() => '')));
    for (let index = 0; index < 2; index++) {
      await bus.enqueue(resize, { width: index });
      await bus.enqueue(caption, 'cat');
    }
    await atLeast(2, running);
    await bus.group(media).pause();
    await until('the worker is paused', () => worker.health().state === 'paused', WAIT_MS);
    gate.open();
    await until('the running jobs have finished', () => worker.health().handled === 2, WAIT_MS);
    await new Promise((resolve) => setTimeout(resolve, 100));
    expect(running).toEqual(['resize', 'caption']);
    await bus.group(media).resume();
    await atLeast(4, running);
  });

  it('share the order of a key, also across processes', async () => {
    const { resize, caption } = mediaQueue(kit);
    const [first, second] = [await started(kit, 'first'), await started(kit, 'second')];
    const seen: number[] = [];
    for (let index = 0; index < 30; index++) {
      if (index % 3 === 0) await first.enqueue(caption, String(index), { key: 'k' });
      else await first.enqueue(resize, { width: index }, { key: 'k' });
    }
    first.work(resize, ({ width }) => seen.push(width));
    second.work(caption, (job) => String(seen.push(Number(job))));
    expect(await atLeast(30, seen)).toEqual(Array.from({ length: 30 }, (_, index) => index));
  });
}

function describeDeploys(kit: Kit): void {
  it('wait for a process that handles them, and show in the health of the others', async () => {
    const { media, resize, caption } = mediaQueue(kit);
    const earlier = await started(kit, 'shop');
    const worker = earlier.work(resize, ({ width }) => width);
    await earlier.enqueue(caption, 'cat', { id: 'new' });
    await earlier.enqueue(resize, { width: 1 }, { id: 'known' });
    expect(await earlier.job(resize, 'known').result()).toBe(1);
    await until('health has a notice', () => worker.health().notice !== undefined, WAIT_MS);
    expect(worker.health().notice).toBe('jobs are waiting whose kind has no handler in this process: "caption"');
    expect(await earlier.job(media, 'new').status()).toMatchObject({ kind: 'caption', state: 'waiting', attempt: 0 });
    (await started(kit, 'shop')).work(caption, (job) => `${job}!`);
    expect(await earlier.job(caption, 'new').result()).toBe('cat!');
    await until('the notice has gone', () => worker.health().notice === undefined, WAIT_MS);
  });

  it('stop one at a time, and finish their running jobs', async () => {
    const { resize, caption } = mediaQueue(kit);
    const bus = await started(kit, 'shop');
    const [gate, running] = [new Gate(), [] as string[]];
    const captions = bus.work(caption, (job) => (running.push(job), gate.passed.then(() => job)));
    bus.work(resize, ({ width }) => width);
    await bus.enqueue(caption, 'first', { id: 'first' });
    await atLeast(1, running);
    const closing = captions.close(WAIT_MS);
    gate.open();
    await closing;
    expect(await bus.job(caption, 'first').result()).toBe('first');
    await bus.enqueue(caption, 'second', { id: 'second' });
    await bus.enqueue(resize, { width: 1 }, { id: 'other' });
    expect(await bus.job(resize, 'other').result()).toBe(1);
    expect(running).toEqual(['first']);
    bus.work(caption, (job) => `${job}!`);
    expect(await bus.job(caption, 'second').result()).toBe('second!');
  });
}

function describeFailures(kit: Kit): void {
  it('have their own attempts and timeouts', async () => {
    const jobs = queue(kit.name('jobs'), json(), { tracked: true, retry: { attempts: 3, backoff: fixed(1) } });
    const usual = jobs.jobKind('usual', json<null>());
    const slow = jobs.jobKind('slow', json<null>(), { retry: { attempts: 1 }, timeoutMs: 20 });
    const bus = await started(kit, 'shop');
    bus.work(usual, failWith('broken'));
    bus.work(slow, (_, { signal }) => sleep(WAIT_MS, undefined, { signal }));
    for (const kind of [usual, slow]) {
      await bus.enqueue(kind, null, { id: kind.kindName });
      await expect(bus.job(kind, kind.kindName).result()).rejects.toMatchObject({ code: 'JOB_FAILED' });
    }
    expect((await bus.jobs(jobs).list()).jobs).toMatchObject([
      { id: 'slow', attempt: 1, error: { code: 'TIMED_OUT' } },
      { id: 'usual', attempt: 3, error: { text: 'broken' } },
    ]);
  });

  it('keep their kind and priority through an outbox, a dead letter and a redrive', async () => {
    const jobs = queue(kit.name('jobs'), json<number>(), { priorities: 5 });
    const mail = jobs.jobKind('mail', text());
    const prepared = await kit.bus('shop').prepared.create(mail, 'hello', { priority: 3 });
    const relay = await started(kit, 'relay');
    expect(await relay.prepared.send([prepared])).toEqual([undefined]);
    const seen: unknown[] = [];
    const worker = (await started(kit, 'worker')).work(mail, (job, message) => {
      if (seen.push([job, message.header('tl-priority')]) === 1) throw new Reject('not yet');
    });
    await until('the job is dead-lettered', () => worker.health().deadLettered === 1, WAIT_MS);
    await relay.deadLetters(`${jobs.name}.workers`).redrive();
    expect(await atLeast(2, seen)).toEqual([
      ['hello', '3'],
      ['hello', '3'],
    ]);
  });
}

function describeLogBased(kit: Kit): void {
  it('are rejected on the log-based store', async () => {
    const { media, resize, caption } = mediaQueue(kit);
    const bus = await logBasedBus(kit);
    const unsupported = { code: 'UNSUPPORTED', message: expect.stringContaining('needs the job store') };
    await expect(bus.enqueue(resize, { width: 1 })).rejects.toMatchObject(unsupported);
    expect(await bus.prepared.send([await bus.prepared.create(caption, 'cat')])).toMatchObject([unsupported]);
    await bus.work(media, (job) => job).ready();
    await expect(bus.work(caption, (job) => job).ready()).rejects.toMatchObject(unsupported);
    expect(bus.health().status).toBe('down');
    const starting = kit.bus('old', { engine: kit.world.engineWithoutJobStore!() });
    starting.work(resize, () => 1);
    await expect(starting.start()).rejects.toMatchObject(unsupported);
  });

  it('are not given to a worker that takes the queue over for its partitions', async () => {
    const jobs = queue(kit.name('jobs'), json<string>());
    await (await started(kit, 'shop')).enqueue(jobs.jobKind('mail', json<string>()), 'hello');
    const seen: string[] = [];
    const worker = (await started(kit, 'worker')).work(jobs, (job) => void seen.push(job), { order: 'partition' });
    await until('health reports the job', () => worker.health().state === 'failed', WAIT_MS);
    expect(worker.health()).toMatchObject({ deadLettered: 0, reason: expect.stringContaining('its kind "mail"') });
    expect(seen).toEqual([]);
  });
}
