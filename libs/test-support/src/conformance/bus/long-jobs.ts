import { describe, expect, it } from '@jest/globals';
import { type JobEvent, type JobMessage, type QueueEvent, RetryLater, fixed, json, queue } from '@trunkline/bus';
import { busInternals } from '@trunkline/bus/internal';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, rejection } from '../kit.js';
import { logBasedBus } from './job-kinds.js';
import { MISUSE, UNSUPPORTED, UNUSUAL_NAMES } from './job-names.js';
import { started } from './tracked-jobs.js';
import { describeUnretainedJobs } from './unretained-jobs.js';

export function describeLongJobs(kit: Kit): void {
  describe('long jobs', () => {
    describeOutput(kit);
    describeFailures(kit);
    describeWatches(kit);
    describeUnretainedJobs(kit);
  });
}

function reportsOf(kit: Kit, attempts = 3) {
  const retry = { attempts, backoff: fixed(0) };
  return queue(kit.name('reports'), json<number>(), { tracked: true, output: json<unknown>(), retry });
}

async function collect<Event>(events: AsyncIterable<Event>, into: Event[] = []): Promise<Event[]> {
  for await (const event of events) into.push(event);
  return into;
}

function outputOf(events: readonly JobEvent[]): unknown[] {
  return events.flatMap(({ type, value }) => (type === 'output' ? [value] : []));
}

function describeOutput(kit: Kit): void {
  it('keeps writing after drainMs, while another worker takes the jobs that have not started', async () => {
    const reports = reportsOf(kit, 1);
    const [first, second] = await Promise.all([started(kit, 'a'), started(kit, 'b')]);
    const gate = new Gate();
    const runs: string[] = [];
    const job = second.job(reports, (await first.enqueue(reports, 1)).id);
    await first.enqueue(reports, 2);
    const run = async (value: number, message: JobMessage<unknown, number>): Promise<void> => {
      runs.push(`first ${value}`);
      await gate.passed;
      await Promise.all([message.emit('row'), message.saveCheckpoint(1), message.progress(100)]);
      await first.enqueue(reports, 3, { cause: message });
    };
    first.work(reports, run, { concurrency: 1 });
    await atLeast(1, runs);
    await busInternals(first).handlerControl.stop(0);
    second.work(reports, (value) => void runs.push(`second ${value}`));
    await atLeast(2, runs);
    gate.open();
    await atLeast(3, runs);
    expect(outputOf(await collect(job.watch()))).toEqual(['row']);
    expect(await job.status()).toMatchObject({ state: 'completed', progress: 100 });
    expect(runs).toEqual(['first 1', 'second 2', 'second 3']);
  });

  it('resumes from its checkpoint in another process, and a reader resumes from its cursor', async () => {
    const reports = reportsOf(kit);
    const [reader, first, second] = await Promise.all([started(kit, 'a'), started(kit, 'b'), started(kit, 'c')]);
    const job = reader.job(reports, (await reader.enqueue(reports, 4)).id);
    const stuck = new Gate();
    const run = (stopsAt: number) => async (count: number, message: JobMessage<unknown, number>) => {
      for (let row = message.checkpoint ?? 0; row < count; row++) {
        if (row === stopsAt) await (stuck.open(), new Promise(() => {}));
        await message.emit(row);
        await message.saveCheckpoint(row + 1);
      }
      await message.progress('done');
    };
    first.work(reports, run(2));
    let after: string | undefined;
    for await (const event of job.watch()) if (event.type === 'output' && (after = event.cursor)) break;
    await stuck.passed;
    await first.close();
    second.work(reports, run(-1));
    const events = await collect(job.watch({ after }));
    expect(events.filter(({ type }) => type === 'output').map(({ value, attempt }) => [value, attempt])).toEqual([
      [1, 1],
      [2, 2],
      [3, 2],
    ]);
    expect(events.slice(-2)).toMatchObject([
      { type: 'progress', value: 'done' },
      { type: 'state', value: 'completed' },
    ]);
    expect(await collect(job.watch({ after: events.at(-1)!.cursor }))).toEqual(events.slice(-2));
  });

  it('completes after unawaited items, which keep their order and text, also in a kind', async () => {
    const exports = reportsOf(kit).jobKind('export', json<number>(), { output: json<string | number>() });
    const bus = await started(kit, 'shop');
    const rows = [
      ...Array(2_500).keys(),
      ...UNUSUAL_NAMES,
      '\uD800',
      ...['a', 'b', 'c'].map((text) => text.repeat(200_000)),
    ];
    const checkpoints: unknown[] = [];
    bus.work(exports, (_, { emit, saveCheckpoint, checkpoint }) => {
      if (checkpoints.push(checkpoint) > 1) return void rows.map(emit);
      void saveCheckpoint([...UNUSUAL_NAMES, '\uD800']);
      throw new Error('once');
    });
    const job = bus.job(exports, (await bus.enqueue(exports, 0)).id);
    await job.result();
    expect(checkpoints).toEqual([undefined, [...UNUSUAL_NAMES, '\uD800']]);
    expect(outputOf(await collect(job.watch()))).toEqual(rows);
  });
}

function describeFailures(kit: Kit): void {
  it('has its attempts again after it yields with a changed checkpoint', async () => {
    const [reports, bus, failed] = [reportsOf(kit, 2), await started(kit, 'shop'), new Set<number>()];
    bus.work(reports, async (pages, { checkpoint: page = 0, saveCheckpoint }: JobMessage<unknown, number>) => {
      if (!failed.has(page)) throw (failed.add(page), new Error('503'));
      await saveCheckpoint(page + 1);
      if (page + 1 < pages) throw new RetryLater(0);
    });
    const events = await collect(bus.job(reports, (await bus.enqueue(reports, 3)).id).watch());
    expect({ end: events.at(-1)?.value, failed: [...failed] }).toEqual({ end: 'completed', failed: [0, 1, 2] });
  });

  it('fails an attempt whose item or checkpoint is over its limit, and stores nothing after it', async () => {
    const reports = reportsOf(kit, 1);
    const bus = await started(kit, 'shop');
    bus.work(reports, (job, { emit, saveCheckpoint }) => {
      void emit('before');
      void (job === 0 ? emit('x'.repeat(262_144)) : saveCheckpoint('é'.repeat(32_768)));
      void emit('after');
    });
    for (const [at, text] of ['over the limit of 262144', 'at most 65536 bytes'].entries()) {
      const events = await collect(bus.job(reports, (await bus.enqueue(reports, at)).id).watch());
      expect(outputOf(events)).toEqual(['before']);
      expect(events.at(-1)).toMatchObject({ value: 'failed', error: { text: expect.stringContaining(text) } });
    }
  });

  it('rejects the output and checkpoints of a job that was replaced', async () => {
    const reports = reportsOf(kit);
    const bus = await started(kit, 'shop');
    const [running, replaced, outcomes] = [new Gate(), new Gate(), [] as string[]];
    bus.work(reports, async (job, { emit, saveCheckpoint }) => {
      await emit(job);
      if (job === 2) return;
      await (running.open(), replaced.passed);
      outcomes.push(...(await Promise.allSettled([emit('late'), saveCheckpoint(1)])).map(({ status }) => status));
    });
    await bus.enqueue(reports, 1, { id: 'a' });
    await running.passed;
    let after: string | undefined;
    for await (const event of bus.job(reports, 'a').watch())
      if (event.type === 'output' && (after = event.cursor)) break;
    await bus.enqueue(reports, 2, { id: 'a', ifExists: 'replace' });
    replaced.open();
    expect(await atLeast(2, outcomes)).toEqual(['rejected', 'rejected']);
    expect(outputOf(await collect(bus.job(reports, 'a').watch({ after })))).toEqual([2]);
  });

  it('is unsupported on the log-based store', async () => {
    const [reports, plain] = [
      reportsOf(kit),
      queue(kit.name('plain'), json<number>(), { tracked: true, partitions: 1 }),
    ];
    const [bus, errors] = [await logBasedBus(kit), [] as unknown[]];
    await expect(bus.work(reports, () => {}).ready()).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.job(plain, 'a').watch().next()).rejects.toMatchObject(UNSUPPORTED);
    await expect(bus.jobs(plain).watch().next()).rejects.toMatchObject(UNSUPPORTED);
    bus.work(plain, async (_, message) => void errors.push(await rejection(message.saveCheckpoint(1))));
    await bus.enqueue(plain, 1);
    expect(await atLeast(1, errors)).toMatchObject([UNSUPPORTED]);
  });
}

function describeWatches(kit: Kit): void {
  it('ends a watch on request or at shutdown without cancelling the job, and rejects invalid cursors', async () => {
    const reports = reportsOf(kit);
    const bus = await started(kit, 'shop');
    const job = bus.job(reports, (await bus.enqueue(reports, 1)).id);
    const abort = new AbortController();
    const watches = [job.watch({ signal: abort.signal }), job.watch(), job.watch()];
    const firsts = await Promise.all(watches.map(async (watch) => (await watch.next()).value as JobEvent));
    const nexts = watches.map((watch) => watch.next().catch((reason: unknown) => reason));
    abort.abort();
    await watches[1]!.return!();
    for (const after of ['x', '1', '-1-0', '0-0\n', '0-1e3', 5 as unknown as string])
      expect(() => job.watch({ after })).toThrow('cursor');
    await expect(job.watch({ after: `${firsts[0]!.cursor}7` }).next()).rejects.toMatchObject(MISUSE);
    await expect(bus.job(reports, 'unknown').watch().next()).rejects.toMatchObject({ code: 'JOB_NOT_FOUND' });
    expect((await job.status())?.state).toBe('waiting');
    await busInternals(bus).handlerControl.stop(0);
    expect(await Promise.all(nexts)).toMatchObject([{ code: 'ABORTED' }, { done: true }, { code: 'CLOSED' }]);
  });

  it('follows the states and progress of all jobs', async () => {
    const reports = reportsOf(kit);
    const thumbnail = reports.jobKind('thumbnail', json<number>());
    const [bus, events] = [await started(kit, 'shop'), [] as QueueEvent[]];
    const watching = rejection(collect(bus.jobs(reports).watch(), events));
    await until('the watch has started', async () => (await bus.enqueue(reports, 0), events.length > 0), WAIT_MS);
    bus.work(thumbnail, (_, message) => message.progress(50));
    await bus.enqueue(thumbnail, 1, { id: 'a' });
    await until('the job has completed', () => events.some(({ value }) => value === 'completed'), WAIT_MS);
    const own = events.filter(({ id, kind }) => id === 'a' && kind === 'thumbnail');
    expect(own.map(({ value, attempt }) => [value, attempt])).toEqual([
      ['waiting', 0],
      ['running', 1],
      [50, 1],
      ['completed', 1],
    ]);
    await bus.close();
    expect(await watching).toMatchObject({ code: 'CLOSED' });
  });
}
