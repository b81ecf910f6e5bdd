import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { sleep } from '@trunkline/kernel';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus, Reject, every, fixed, json, queue } from '../../index.js';

const Mails = queue('mails', json<string>(), { priorities: true, retry: { attempts: 5, backoff: fixed(200_000) } });
const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>() });
const HOUR_MS = 3_600_000;
/** Longer than a move takes, including a second attempt. */
const UNTIL_MOVED_MS = 70_000;

let clock: VirtualClock;
let store: MemoryStore;
let buses: Bus[];

beforeEach(() => {
  clock = new VirtualClock();
  store = new MemoryStore();
  buses = [];
});
// A bus with a run in flight closes only when its timers fire.
afterEach(() => Promise.all([...buses.map((bus) => bus.close()), clock.pass(0)]));

async function start(register: (bus: Bus) => void = () => {}, { jobStore = true, service = 'shop', limits = {} } = {}) {
  const engine = new MemoryEngine({ store, clock, jobStore });
  const bus = new Bus({ service, engine, clock, random: nodeRandom, announcements: false, limits });
  buses.push(bus);
  register(bus);
  await bus.start();
  return bus;
}

/** Creates the queues on the log-based store. */
async function leave(work: (bus: Bus) => Promise<unknown>, register?: (bus: Bus) => void) {
  const bus = await start(register, { jobStore: false });
  await work(bus);
  await clock.pass(100);
  await bus.close();
}

const stageOf = (name: string) => store.queueOf(name) && (store.queueOf(name)!.moveStage ?? 'stored');
const noticeOf = (bus: Bus) => bus.health().lanes[0]!.notice;

it("moves an existing queue within seconds of its worker's start", async () => {
  await leave((bus) => bus.enqueue(Mails, 'old'));
  const handled: string[] = [];
  const worker = await start((bus) => bus.work(Mails, (mail) => void handled.push(mail)));
  await clock.pass(5_000);
  await worker.enqueue(Mails, 'new');
  await clock.pass(100);
  expect([stageOf('mails'), noticeOf(worker), worker.health().status]).toEqual(['stored', undefined, 'up']);
  expect(handled).toEqual(['old', 'new']);
});

it('lets a retrying job finish with its attempts before the move', async () => {
  await leave((bus) => bus.enqueue(Mails, 'flaky', { key: 'a' }));
  const attempts: number[] = [];
  const worker = await start((bus) =>
    bus.work(Mails, (_, { attempt }) => {
      if (attempts.push(attempt) === 1) throw new Error('not yet');
    }),
  );
  await clock.pass(90_000);
  expect([stageOf('mails'), noticeOf(worker)]).toEqual([undefined, expect.stringContaining('must finish')]);
  await clock.pass(120_000);
  expect([stageOf('mails'), attempts]).toEqual(['stored', [1, 2]]);
});

it('moves a queue that is never idle, and keeps the order of each key across senders', async () => {
  await leave((bus) => bus.enqueue(Mails, '-1', { key: 'first' }));
  const byKey = new Map<string, number[]>();
  const work = (bus: Bus) =>
    bus.work(Mails, async (mail, { key }) => {
      await sleep(clock, 120);
      byKey.set(key!, [...(byKey.get(key!) ?? []), Number(mail)]);
    });
  const processes = [await start(work), await start(work), await start()];
  let sent = 0;
  let longestSendMs = 0;
  const sending = (async () => {
    for (; sent < 1_500; sent++) {
      const sinceMs = clock.nowMs();
      const options = { key: `key-${sent % 7}`, priority: sent % 7 === 0 ? 'high' : 'normal' } as const;
      await processes[sent % 3]!.enqueue(Mails, String(sent), options);
      longestSendMs = Math.max(longestSendMs, clock.nowMs() - sinceMs);
      await sleep(clock, 50);
    }
  })();
  await clock.pass(90_000);
  await sending;
  expect(stageOf('mails')).toBe('stored');
  byKey.delete('first');
  expect([...byKey.values()].flat()).toHaveLength(1_500);
  for (const positions of byKey.values()) expect(positions).toEqual(positions.toSorted((a, b) => a - b));
  expect(longestSendMs).toBeLessThan(2_500);
});

it('gives up, and tries less often, while another worker stays on the log-based store', async () => {
  const handled: string[] = [];
  const work = (bus: Bus) => bus.work(Mails, (mail) => void handled.push(mail));
  const staying = await start(work, { jobStore: false });
  const worker = await start(work);
  let holds = 0;
  const set = store.holds.set.bind(store.holds);
  store.holds.set = (...hold) => (holds++, set(...hold));
  await clock.pass(HOUR_MS);
  expect([stageOf('mails'), noticeOf(worker)]).toEqual([undefined, expect.stringContaining('all its workers')]);
  expect(holds).toBeLessThan(10);
  await staying.close();
  void worker.enqueue(Mails, 'alone');
  await clock.pass(5_000);
  expect(handled).toEqual(['alone']);
});

describe('a tracked queue', () => {
  const handled: string[] = [];
  const work = (bus: Bus) =>
    bus.work(Reports, async (text, message) => {
      await message.progress({ pages: 2 });
      if (handled.push(text) === 3) throw new Reject('no data');
      return text;
    });
  const long = 'long '.repeat(100);

  beforeEach(async () => {
    handled.length = 0;
    await leave(async (bus) => {
      for (const [id, text] of Object.entries({ short: 'Grüße', long, failed: 'failing' })) {
        await bus.enqueue(Reports, text, { id });
        await clock.pass(10);
      }
      for (const id of ['delayed', 'cancelled', 'replaced']) await bus.enqueue(Reports, id, { id, delayMs: HOUR_MS });
      await bus.job(Reports, 'cancelled').cancel();
      await bus.enqueue(Reports, 'second', { id: 'replaced', delayMs: HOUR_MS, ifExists: 'replace' });
    }, work);
  });

  it('keeps the states, times and results of its jobs, and runs each delayed one once', async () => {
    const api = await start();
    const before = await api.jobs(Reports).list();
    const awaited = api.job(Reports, 'delayed').result({ timeoutMs: 2 * HOUR_MS });
    await start(work);
    await clock.pass(UNTIL_MOVED_MS);
    expect(stageOf('reports')).toBe('stored');
    expect(before.jobs).toHaveLength(6);
    for (const bus of [api, await start()]) expect(await bus.jobs(Reports).list()).toEqual(before);
    expect(await Promise.all(['short', 'long'].map((id) => api.job(Reports, id).result()))).toEqual(['Grüße', long]);
    await api.enqueue(Reports, 'duplicate', { id: 'delayed' });
    expect(await api.job(Reports, 'failed').retry()).toBe(true);
    await clock.pass(HOUR_MS);
    expect(handled.slice(3).toSorted()).toEqual(['delayed', 'failing', 'second']);
    expect(await awaited).toBe('delayed');
  });

  it('is imported by a process without workers if the one that moved it has crashed', async () => {
    const before = await (await start()).jobs(Reports).list();
    expect(store.takeQueue('reports')).toBe(true);
    const listing = (await start()).jobs(Reports).list();
    await clock.pass(7_000);
    expect([await listing, stageOf('reports')]).toEqual([before, 'stored']);
  });
});

it('moves more bytes of delayed jobs than maxPendingSendBytes', async () => {
  await leave(async (bus) => {
    for (let count = 0; count < 10; count++) await bus.enqueue(Reports, 'x'.repeat(1_000), { delayMs: HOUR_MS });
  });
  let runs = 0;
  const limits = { maxPendingSendBytes: 3_000 };
  const worker = await start((bus) => bus.work(Reports, () => String(++runs)), { limits });
  await clock.pass(UNTIL_MOVED_MS);
  expect([stageOf('reports'), worker.health().status]).toEqual(['stored', 'up']);
  await clock.pass(HOUR_MS);
  expect(runs).toBe(10);
});

it('sends the rows of an outbox relay to the store after the move', async () => {
  await leave((bus) => bus.enqueue(Mails, 'old'));
  const handled: string[] = [];
  const worker = await start((bus) => bus.work(Mails, (mail) => void handled.push(mail)));
  const relay = await start(undefined, { service: 'relay' });
  const relayMail = async (mail: string) =>
    relay.prepared.send([await worker.prepared.create(Mails, mail, { priority: 'high' })]);
  await relayMail('first');
  await relayMail('second');
  await clock.pass(UNTIL_MOVED_MS);
  await relayMail('third');
  await clock.pass(100);
  expect([stageOf('mails'), handled]).toEqual(['stored', ['old', 'first', 'second', 'third']]);
});

it.each([1_000, 61_500, 300_000])('runs each time of a schedule once across its move: every %d ms', async (ms) => {
  const times: number[] = [];
  const schedule = (bus: Bus) => bus.schedule('report', every(ms), ({ atMs }) => void times.push(atMs));
  await leave(() => clock.pass(2 * ms), schedule);
  await start(schedule);
  await start(schedule);
  await clock.pass(UNTIL_MOVED_MS + 3 * ms);
  expect(stageOf('shop.report.schedule')).toBe('stored');
  expect(times).toEqual([...new Set(times)].toSorted((a, b) => a - b));
  expect(times.at(-1)).toBeGreaterThan(clock.nowMs() - ms - 100);
  // The times that pass during the move get one late run.
  const longestGapMs = Math.max(...times.slice(1).map((atMs, index) => atMs - times[index]!));
  expect(longestGapMs).toBeLessThanOrEqual(Math.max(ms, 3_000));
});

const REDRIVERS = ['the worker', 'a process without the contract'];

it.each(REDRIVERS)('runs a dead letter of a schedule that %s redrives after the move', async (who) => {
  const times: number[] = [];
  const schedule = (bus: Bus) =>
    bus.schedule('daily.report', every(HOUR_MS), ({ atMs }) => {
      if (times.push(atMs) === 1) throw new Reject('no data');
    });
  await leave(() => clock.pass(HOUR_MS + 100), schedule);
  const worker = await start(schedule);
  await clock.pass(UNTIL_MOVED_MS);
  expect(stageOf('shop.daily.report.schedule')).toBe('stored');
  const tool = who === 'the worker' ? worker : await start(undefined, { service: 'tool' });
  expect(await tool.deadLetters('shop.daily.report.schedule.workers').redrive()).toMatchObject({ redriven: 1 });
  await clock.pass(1_000);
  expect(times).toEqual([times[0], times[0]]);
});

it('keeps a stored concurrency that a worker received before its queue moved', async () => {
  await leave((bus) => bus.enqueue(Mails, 'old'));
  let started = 0;
  const handle = () => (started++, sleep(clock, 1_000));
  const worker = await start((bus) => bus.work(Mails, handle));
  await worker.group(Mails).setLimits({ concurrency: 2 });
  await clock.pass(2 * UNTIL_MOVED_MS);
  await Promise.all(['a', 'b', 'c', 'd'].map((mail) => worker.enqueue(Mails, mail)));
  await clock.pass(500);
  const result = { stage: stageOf('mails'), started };
  await clock.pass(5_000);
  expect(result).toEqual({ stage: 'stored', started: 3 });
});
