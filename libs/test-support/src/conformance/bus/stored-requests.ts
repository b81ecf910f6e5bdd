import { describe, expect, it, jest } from '@jest/globals';
import { type Bus, type BusEngine, Reject, TrunklineError, cron, fixed, queue, text } from '@trunkline/bus';
import { type EngineQueue, wrapEngine } from '@trunkline/bus/engine';
import { until } from '../../until.js';
import { type Kit, WAIT_MS } from '../kit.js';
import { reaches } from './job-repairs.js';

type Payouts = ReturnType<typeof payoutsOf>;

interface Operator {
  readonly bus: Bus;
  /** What the bus has requested since the last call: operations of the job store, and reads and writes of channels. */
  readonly requests: () => string[];
}

/** The requests that lists and retries take, and the dead letters that a retry closes although it reads none. */
export function describeStoredRequests(kit: Kit): void {
  describe('requests', () => {
    describeLists(kit);
    describeRetries(kit);
    describeEarlierLetters(kit);
  });
}

function describeLists(kit: Kit): void {
  it('are one for a page with payloads, and one more for each payload that does not fit', async () => {
    const payouts = payoutsOf(kit);
    const { bus, requests } = await operator(kit);
    const payloads = ['small', 'a'.repeat(600_000), 'b'.repeat(600_000)];
    for (const [at, payload] of payloads.entries()) await bus.enqueue(payouts, payload, { id: `${at}` });
    const page = async (limit: number): Promise<unknown> =>
      (await bus.jobs(payouts).list({ limit, payload: true })).jobs.map(({ payload }) => payload);
    requests();
    expect(await page(2)).toEqual(payloads.slice(0, 2));
    expect(requests()).toEqual(['list']);
    expect(await page(3)).toEqual(payloads);
    expect(requests()).toEqual(['list', 'record']);
  });

  it('are one for a page of schedules, and one more for each that does not fit', async () => {
    const { bus, requests } = await operator(kit);
    const schedules = bus.schedules(payoutsOf(kit));
    const payloads = ['small', 'a'.repeat(600_000), 'b'.repeat(600_000)];
    for (const [at, payload] of payloads.entries())
      await schedules.set(`${at}`, { recurrence: cron('0 3 1 1 *'), payload });
    const expected = await Promise.all(payloads.map((_, at) => schedules.get(`${at}`)));
    requests();
    expect((await schedules.list({ limit: 2 })).items).toEqual(expected.slice(0, 2));
    expect(requests()).toEqual(['list']);
    expect((await schedules.list()).items).toEqual(expected);
    expect(requests()).toEqual(['list', 'lookup']);
  });
}

function describeRetries(kit: Kit): void {
  it.each([1, 3, 15])('include no read of dead letters for jobs that have failed %i times', async (attempts) => {
    const payouts = payoutsOf(kit, attempts);
    const { bus, requests } = await operator(kit);
    await failJobs(kit, payouts, ['a', 'b', 'c', 'd', 'e']);
    for (const id of 'ca') {
      expect(await bus.job(payouts, id).retry()).toBe(true);
      expect(requests()).toEqual(['lookup', 'write redriven', 'change', 'write redriven']);
    }
    expect(await bus.jobs(payouts).retry()).toBe(3);
    expect(requests()).toEqual(['list', 'write redriven', 'write redriven']);
    expect(await letters(bus, payouts)).toEqual({ open: 0, closed: 5 });
  });

  it("include no creation of the markers' channel, which the worker has created", async () => {
    const payouts = payoutsOf(kit);
    const { capabilities } = await kit.engine();
    const bus = kit.bus('worker');
    bus.work(payouts, () => Promise.reject(new Error('down')));
    await bus.start();
    await bus.enqueue(payouts, 'a', { id: 'a' });
    await until('the channel exists', () => capabilities.hasChannel(`${payouts.name}.workers.redriven`), WAIT_MS);
    expect(await letters(bus, payouts)).toEqual({ open: 1, closed: 0 });
  });

  it('skip a job whose letter another process has discarded, unless it is retried alone', async () => {
    const payouts = payoutsOf(kit);
    await failJobs(kit, payouts, ['a', 'b']);
    const engine = await kit.engine();
    const { letter } = (await (await engine.capabilities.jobs!.find(payouts.name))!.lookup('a'))!;
    // A process that may not remove jobs writes only the marker.
    const channel = `${payouts.name}.workers.redriven`;
    await engine.ensure([{ channel, partitions: 1 }]);
    const headers = new Map([['tl-discarded', Buffer.from('1')]]);
    await engine.publish([{ channel, value: Buffer.from(`${letter!.offset}`), headers }]);
    const { bus } = await operator(kit);
    expect(await bus.jobs(payouts).retry()).toBe(1);
    expect(await bus.job(payouts, 'a').status()).toMatchObject({ state: 'failed' });
    expect(await (await operator(kit)).bus.job(payouts, 'a').retry()).toBe(true);
  });

  it('retry each job once if two processes retry all', async () => {
    const payouts = payoutsOf(kit);
    const operators = [await operator(kit), await operator(kit)];
    const ids = Array.from({ length: 250 }, (_, at) => `job-${at}`);
    await failJobs(kit, payouts, ids);
    const [first = 0, second = 0] = await Promise.all(operators.map(({ bus }) => bus.jobs(payouts).retry()));
    expect(first + second).toBe(ids.length);
    expect(await letters(operators[0]!.bus, payouts)).toEqual({ open: 0, closed: ids.length });
  });
}

function describeEarlierLetters(kit: Kit): void {
  const retryAndCount = async (payouts: Payouts): ReturnType<typeof letters> => {
    const { bus } = await operator(kit);
    expect(await bus.job(payouts, 'a').retry()).toBe(true);
    return await letters(bus, payouts);
  };

  it.each(['the same', 'another'])('close a letter that %s worker has written again', async (writer) => {
    const payouts = payoutsOf(kit, 5);
    const engine = kit.world.engine();
    const closings: Promise<void>[] = [];
    let writes = 0;
    const publish: BusEngine['publish'] = async (messages) => {
      await engine.publish(messages);
      if (!messages[0]!.channel.endsWith('.dead') || ++writes > 1) return;
      if (writer === 'another') closings.push(handler.close(WAIT_MS));
      throw new TrunklineError('ENGINE_UNAVAILABLE', 'the response was lost');
    };
    const bus = kit.bus('worker', { engine: wrapEngine(engine, { publish }) });
    const handler = bus.work(payouts, () => Promise.reject(new Reject('closed account')));
    await bus.start();
    await bus.enqueue(payouts, 'a', { id: 'a' });
    await until('the letter is written', () => writes > 0, WAIT_MS);
    await Promise.all(closings);
    if (writer === 'another') await failJobs(kit, payouts, [], new Reject('closed account'));
    await reaches(bus.job(payouts, 'a'), 'failed');
    await handler.close(WAIT_MS);
    expect(await retryAndCount(payouts)).toEqual({ open: 0, closed: 2 });
  });

  it.each([
    ['retry', (bus: Bus, payouts: Payouts) => bus.job(payouts, 'a').retry()],
    ['remove', (bus: Bus, payouts: Payouts) => bus.job(payouts, 'a').remove()],
    ['clean', (bus: Bus, payouts: Payouts) => bus.jobs(payouts).clean({ state: 'failed', discardDeadLetters: true })],
  ])('let no redrive run a job after %s, if its letter was stored twice unnoticed', async (action, act) => {
    const payouts = payoutsOf(kit);
    const engine = kit.world.engine();
    const publish: BusEngine['publish'] = async (messages) => {
      if (messages[0]!.channel.endsWith('.dead')) await engine.publish(messages);
      await engine.publish(messages);
    };
    const worker = kit.bus('worker', { engine: wrapEngine(engine, { publish }) });
    const handler = worker.work(payouts, () => Promise.reject(new Error('down')));
    await worker.start();
    await worker.enqueue(payouts, 'a', { id: 'a' });
    await reaches(worker.job(payouts, 'a'), 'failed');
    await handler.close(WAIT_MS);
    const { bus } = await operator(kit);
    await act(bus, payouts);
    if (action === 'retry') {
      await bus.job(payouts, 'a').cancel();
      await bus.job(payouts, 'a').remove();
    }
    expect(await bus.deadLetters(`${payouts.name}.workers`).redrive()).toMatchObject({ redriven: 0 });
    expect(await bus.job(payouts, 'a').status()).toBeUndefined();
    expect(await letters(bus, payouts)).toEqual({ open: 0, closed: 2 });
  });

  it.each(['the worker has crashed', 'a retry has left it open', 'a correction has left it open'])(
    'close an earlier letter if %s',
    async (cause) => {
      const payouts = payoutsOf(kit);
      const engine = await kit.engine();
      await failJobs(kit, payouts, ['a']);
      const stored = (await engine.capabilities.jobs!.find(payouts.name))!;
      const { record } = (await stored.lookup('a', { withRecord: true }))!;
      const { channel, value, offset } = record!;
      if (cause === 'a retry has left it open') await stored.change('a', 'retry');
      else {
        const headers = new Map(record!.headers);
        if (cause !== 'the worker has crashed') headers.set('tl-corrects', Buffer.from(`${offset}`));
        await engine.publish([{ channel, partition: 0, value, headers }]);
      }
      if (cause === 'the worker has crashed') {
        // The job is new again, and the first letter stands for one that this lease wrote.
        const worker = await stored.join({ onRevoked: () => {} });
        const { jobs } = await worker.claim({ count: 1, bytes: 1_000, perKeyMax: 1 }, AbortSignal.timeout(WAIT_MS));
        await worker.settle([{ partition: 0, token: jobs[0]!.token, kind: 'expire' }]);
        await worker.close();
      }
      await failJobs(kit, payouts, []);
      expect(await retryAndCount(payouts)).toEqual({ open: 0, closed: 2 });
    },
  );
}

function payoutsOf(kit: Kit, attempts = 1) {
  return queue(kit.name('payouts'), text(), { tracked: true, retry: { attempts, backoff: fixed(1) } });
}

/** Adds jobs, and runs a worker until all jobs of the queue have failed. */
async function failJobs(kit: Kit, payouts: Payouts, ids: readonly string[], error = new Error('down')): Promise<void> {
  const bus = kit.bus('worker');
  bus.work(payouts, () => Promise.reject(error));
  await bus.start();
  await Promise.all(ids.map((id) => bus.enqueue(payouts, id, { id })));
  const failed = Math.max(1, ids.length);
  await until('all jobs have failed', async () => (await bus.jobs(payouts).counts()).failed === failed, WAIT_MS);
  await bus.close();
}

async function letters(bus: Bus, { name }: Payouts): Promise<{ open: number; closed: number }> {
  const counts = { open: 0, closed: 0 };
  for await (const { isRedriven } of bus.deadLetters(`${name}.workers`).list())
    counts[isRedriven ? 'closed' : 'open'] += 1;
  return counts;
}

async function operator(kit: Kit): Promise<Operator> {
  const engine = kit.world.engine();
  const bus = kit.bus('admin', { engine });
  await bus.start();
  const requests: string[] = [];
  const note = <T extends object>(target: T, method: keyof T, nameOf?: (first: never) => string): void => {
    const original = (target[method] as (...args: unknown[]) => unknown).bind(target);
    const spy = jest.spyOn(target as Record<string, (...args: unknown[]) => unknown>, method as string);
    spy.mockImplementation((...args) => {
      requests.push(nameOf?.(args[0] as never) ?? String(method));
      return original(...args);
    });
  };
  const roleOf = (channel: string): string => channel.split('.').at(-1)!;
  const { jobs, admin } = engine.capabilities;
  note(engine, 'publish', ([{ channel }]: [{ channel: string }]) => `write ${roleOf(channel)}`);
  note(engine, 'subscribe', ({ channels }: { channels: [string] }) => `read ${roleOf(channels[0])}`);
  if (admin.peek !== undefined) note(admin, 'peek', (channel: string) => `read ${roleOf(channel)}`);
  const noted = new Set<EngineQueue>();
  for (const opener of ['open', 'find'] as const) {
    const open = jobs![opener].bind(jobs) as (given: never) => Promise<EngineQueue | undefined>;
    jest.spyOn(jobs!, opener).mockImplementation(async (given: unknown) => {
      const stored = await open(given as never);
      if (stored === undefined || noted.has(stored)) return stored;
      noted.add(stored);
      for (const method of ['list', 'record', 'lookup', 'change'] as const) note(stored, method);
      return stored;
    });
  }
  return { bus, requests: () => requests.splice(0).filter((request) => !request.endsWith(' announcements')) };
}
