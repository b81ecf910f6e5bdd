import { setImmediate } from 'node:timers/promises';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { sleep, utf8 } from '@trunkline/kernel';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { busInternals } from '../../internal.js';
import { Bus, Reject, call, every, fixed, json, queue, topic } from '../../index.js';

const Mails = queue('mails', json<string>(), { priorities: true, retry: { attempts: 5, backoff: fixed(200_000) } });
const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>() });
const HOUR_MS = 3_600_000;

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

async function migrate(name: string) {
  const tool = await start(undefined, { service: 'tool' });
  const migrating = busInternals(tool).migrateToJobStore(name);
  let hasEnded = false;
  migrating.catch(() => {}).finally(() => (hasEnded = true));
  while (!hasEnded) await setImmediate().then(() => clock.pass(100));
  await tool.close();
  return await migrating;
}

it('keeps a log-based queue on its store until it is migrated', async () => {
  await leave((bus) => bus.enqueue(Mails, 'old', { priority: 'high' }));
  const handled: string[] = [];
  const work = (bus: Bus) => bus.work(Mails, (mail) => void handled.push(mail));
  const worker = await start(work);
  await clock.pass(HOUR_MS);
  expect([stageOf('mails'), worker.health().lanes[0]!.notice, worker.health().status]).toEqual([
    undefined,
    undefined,
    'up',
  ]);
  await worker.enqueue(Mails, 'delayed', { delayMs: HOUR_MS, priority: 'high' });
  await worker.close();
  expect([await migrate('mails'), await migrate('mails'), stageOf('mails')]).toEqual([
    'migrated',
    'unchanged',
    'stored',
  ]);
  await (await start(work)).enqueue(Mails, 'new');
  await clock.pass(HOUR_MS);
  expect(handled).toEqual(['old', 'new', 'delayed']);
});

it('rejects a queue with a worker, a retrying job or a waiting one of either priority, and changes nothing', async () => {
  await leave((bus) => bus.enqueue(Mails, 'flaky', { priority: 'high' }));
  await expect(migrate('mails')).rejects.toThrow('it has 1 waiting job(s)');
  const attempts: number[] = [];
  const work = (bus: Bus) =>
    bus.work(Mails, (_, { attempt }) => {
      if (attempts.push(attempt) === 1) throw new Error('not yet');
    });
  const worker = await start(work);
  await expect(migrate('mails')).rejects.toThrow('it has workers');
  await worker.enqueue(Mails, 'second');
  await clock.pass(100);
  await worker.close();
  await expect(migrate('mails')).rejects.toThrow('it has 1 waiting job(s)');
  await start(work);
  await clock.pass(HOUR_MS);
  expect([stageOf('mails'), attempts]).toEqual([undefined, [1, 1, 2]]);
});

it('leaves topics alone, also one that is named like the high priority of the queue', async () => {
  const [Alerts, Urgent] = [queue('alerts', json<string>()), topic('alerts.high', json<string>())];
  const register = (bus: Bus) => [bus.work(Alerts, () => {}), bus.subscribe(Urgent, () => {})];
  await leave((bus) => bus.publish(Urgent, 'event'), register);
  await expect(migrate('alerts.high')).rejects.toThrow('it is a topic with subscribers');
  expect(await migrate('alerts')).toBe('migrated');
  expect(await (await start()).backlog(Alerts)).toMatchObject({ jobs: 0 });
});

it('takes no job of another queue that is named like its high priority', async () => {
  const [Alerts, Urgent] = [queue('alerts', json<string>()), queue('alerts.high', json<string>())];
  await leave(
    async () => {},
    (bus) => [Alerts, Urgent].forEach((each) => bus.work(each, () => {})),
  );
  await leave((bus) => bus.enqueue(Urgent, 'job'));
  expect(await migrate('alerts')).toBe('migrated');
  const bus = await start();
  expect([(await bus.backlog(Alerts)).jobs, (await bus.backlog(Urgent)).jobs]).toEqual([0, 1]);
});

it.each([0, 60_000])('takes no job of such a queue before its first worker (delayMs: %d)', async (delayMs) => {
  const [Alerts, Urgent] = [queue('alerts', json<string>()), queue('alerts.high', json<string>())];
  await leave(
    (bus) => bus.enqueue(Urgent, 'job', { delayMs }),
    (bus) => bus.work(Alerts, () => {}),
  );
  expect(await migrate('alerts')).toBe('migrated');
  const handled: string[] = [];
  await start((bus) => [Alerts, Urgent].forEach((each) => bus.work(each, () => void handled.push(each.name))));
  await clock.pass(120_000);
  expect(handled).toEqual(['alerts.high']);
});

it('waits for an urgent job that another producer has sent with its own ce_type', async () => {
  const handled: string[] = [];
  const work = (bus: Bus) => bus.work(Mails, (mail) => void handled.push(mail));
  await leave(async () => {}, work);
  const job = {
    channel: 'mails.high',
    value: utf8('"urgent"'),
    headers: new Map([['ce_type', utf8('com.shop.mail')]]),
  };
  await leave((bus) => busInternals(bus).connection.engine.publish([job]));
  await expect(migrate('mails')).rejects.toThrow('1 waiting job');
  await leave(async () => {}, work);
  expect({ handled, outcome: await migrate('mails') }).toEqual({ handled: ['urgent'], outcome: 'migrated' });
});

it("leaves calls and the bus's own channels alone, but migrates a queue with such a suffix", async () => {
  await leave(
    async () => {},
    (bus) => {
      bus.respond(call('price', { request: json<number>(), reply: json<number>() }), (price) => price);
      for (const each of [Mails, Reports, queue('mails.replies', json<string>())]) bus.work(each as never, () => {});
    },
  );
  await expect(migrate('price')).rejects.toThrow('it is a call');
  for (const name of ['mails.high', 'mails.workers.dead', 'reports.tl-jobs'])
    await expect(migrate(name)).rejects.toThrow('it is not a queue');
  expect(await migrate('mails.replies')).toBe('migrated');
});

it('keeps the order of a sender that still runs during the migration', async () => {
  await leave(
    async () => {},
    (bus) => bus.work(Mails, () => {}),
  );
  const sender = await start();
  await sender.backlog(Mails);
  store.holds.set('mails', { holder: 'tool', untilMs: Infinity });
  await clock.pass(1_000);
  const mails = ['a', 'b', 'c'];
  const sent = mails.map((mail) => sender.enqueue(Mails, mail, { key: 'k', priority: 'high' }));
  await clock.pass(1_000);
  expect(store.takeQueue('mails')).toBe(true);
  await clock.pass(1_000);
  await Promise.all(sent);
  expect(await sender.backlog(Mails)).toMatchObject({ jobs: 3 });
  const handled: string[] = [];
  await start((bus) => bus.work(Mails, (mail) => void handled.push(mail)));
  await clock.pass(100);
  expect([stageOf('mails'), handled]).toEqual(['stored', mails]);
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
    await migrate('reports');
    await clock.pass(1_000);
    expect(stageOf('reports')).toBe('stored');
    expect(before.jobs).toHaveLength(6);
    for (const bus of [api, await start()]) expect(await bus.jobs(Reports).list()).toEqual(before);
    expect(await Promise.all(['short', 'long'].map((id) => api.job(Reports, id).result()))).toEqual(['Grüße', long]);
    await start(work);
    await api.enqueue(Reports, 'duplicate', { id: 'delayed' });
    expect(await api.job(Reports, 'failed').retry()).toBe(true);
    await clock.pass(HOUR_MS);
    expect(handled.slice(3).toSorted()).toEqual(['delayed', 'failing', 'second']);
    expect(await awaited).toBe('delayed');
  });

  it('keeps the state of its overdue jobs, and runs each once', async () => {
    await clock.pass(2 * HOUR_MS);
    const before = await (await start()).jobs(Reports).list();
    await migrate('reports');
    expect(await (await start()).jobs(Reports).list()).toEqual(before);
    await start(work);
    await clock.pass(HOUR_MS);
    expect(handled.slice(3).toSorted()).toEqual(['delayed', 'second']);
  });

  it('does not repeat the delayed jobs that ran after `tracked` was removed', async () => {
    const untracked = (bus: Bus) => bus.work(queue('reports', json<string>()), (text) => void handled.push(text));
    await leave(() => clock.pass(3 * HOUR_MS), untracked);
    expect(handled.splice(0)).toContain('delayed');
    await migrate('reports');
    await start(untracked);
    await clock.pass(HOUR_MS);
    expect(handled).toEqual([]);
  });

  it('is completed by a repeated migration', async () => {
    const before = await (await start()).jobs(Reports).list();
    expect(store.takeQueue('reports')).toBe(true);
    expect([await migrate('reports'), stageOf('reports')]).toEqual(['migrated', 'stored']);
    expect(await (await start()).jobs(Reports).list()).toEqual(before);
  });

  it('is imported by a process without workers if the one that moved it has crashed', async () => {
    const before = await (await start()).jobs(Reports).list();
    expect(store.takeQueue('reports')).toBe(true);
    const listing = (await start()).jobs(Reports).list();
    await clock.pass(7_000);
    expect([await listing, stageOf('reports')]).toEqual([before, 'stored']);
  });
});

it('keeps finished jobs for the retention of their workers', async () => {
  const Kept = queue('kept.schedule', json<string>(), { tracked: true, keepFinishedMs: 1_000 * HOUR_MS });
  await leave(
    (bus) => bus.enqueue(Kept, 'old', { id: 'old' }),
    (bus) => bus.work(Kept, () => {}),
  );
  await clock.pass(500 * HOUR_MS);
  await migrate('kept.schedule');
  await clock.pass(HOUR_MS);
  expect(await (await start()).job(Kept, 'old').status()).toMatchObject({ state: 'completed' });
});

it('imports more bytes of delayed jobs than maxPendingSendBytes', async () => {
  await leave(async (bus) => {
    for (let count = 0; count < 10; count++) await bus.enqueue(Reports, 'x'.repeat(1_000), { delayMs: HOUR_MS });
  });
  let runs = 0;
  const limits = { maxPendingSendBytes: 3_000 };
  store.takeQueue('reports');
  const starting = start((bus) => bus.work(Reports, () => String(++runs)), { limits });
  await clock.pass(10_000);
  const worker = await starting;
  expect([stageOf('reports'), worker.health().status]).toEqual(['stored', 'up']);
  await clock.pass(HOUR_MS);
  expect(runs).toBe(10);
});

it('sends the rows of an outbox relay to the store after the move', async () => {
  await leave((bus) => bus.enqueue(Mails, 'old'));
  const handled: string[] = [];
  const work = (bus: Bus) => bus.work(Mails, (mail) => void handled.push(mail));
  let worker = await start(work);
  const relay = await start(undefined, { service: 'relay' });
  const relayMail = async (mail: string) =>
    relay.prepared.send([await worker.prepared.create(Mails, mail, { priority: 'high' })]);
  await relayMail('first');
  await relayMail('second');
  await clock.pass(100);
  await worker.close();
  await migrate('mails');
  worker = await start(work);
  await relayMail('third');
  await clock.pass(100);
  expect([stageOf('mails'), handled]).toEqual(['stored', ['old', 'first', 'second', 'third']]);
});

it('gives a schedule its late run after the migration', async () => {
  const times: number[] = [];
  const schedule = (bus: Bus) => bus.schedule('report', every(HOUR_MS), ({ atMs }) => void times.push(atMs));
  const before = await start(schedule, { jobStore: false });
  await clock.pass(2 * HOUR_MS + 100);
  await before.close();
  expect(await migrate('shop.report.schedule')).toBe('migrated');
  await clock.pass(HOUR_MS);
  await start(schedule);
  await start(schedule);
  await clock.pass(HOUR_MS);
  expect(times).toEqual(Array.from({ length: 4 }, (_, at) => times[0]! + at * HOUR_MS));
  expect(stageOf('shop.tl-schedules')).toBe('stored');
});

it('keeps a log-based schedule on its store', async () => {
  const times: number[] = [];
  const schedule = (bus: Bus) => bus.schedule('report', every(HOUR_MS), ({ atMs }) => void times.push(atMs));
  await leave(async () => {}, schedule);
  await start(schedule);
  await clock.pass(2 * HOUR_MS);
  expect([times.length, stageOf('shop.report.schedule'), stageOf('shop.tl-schedules')]).toEqual([
    2,
    undefined,
    undefined,
  ]);
});

const REDRIVERS = ['the worker', 'a process without the contract'];

it.each(REDRIVERS)('runs a dead letter of a schedule that %s redrives after the move', async (who) => {
  const times: number[] = [];
  const schedule = (bus: Bus) =>
    bus.schedule('daily.report', every(HOUR_MS), ({ atMs }) => {
      if (times.push(atMs) === 1) throw new Reject('no data');
    });
  await leave(() => clock.pass(HOUR_MS + 100), schedule);
  await migrate('shop.daily.report.schedule');
  const early = (await start(undefined, { service: 'tool' })).deadLetters('shop.daily.report.schedule.workers');
  expect(await early.redrive()).toMatchObject({ redriven: 0 });
  const worker = await start(schedule);
  expect(stageOf('shop.daily.report.schedule')).toBe('stored');
  const tool = who === 'the worker' ? worker : await start(undefined, { service: 'tool' });
  expect(await tool.deadLetters('shop.daily.report.schedule.workers').redrive()).toMatchObject({ redriven: 1 });
  await clock.pass(1_000);
  expect(times).toEqual([times[0], times[0]]);
});

it('keeps a stored concurrency across the migration', async () => {
  await leave((bus) => bus.enqueue(Mails, 'old'));
  let started = 0;
  const handle = () => (started++, sleep(clock, 1_000));
  const earlier = await start((bus) => bus.work(Mails, handle));
  await earlier.group(Mails).setLimits({ concurrency: 2 });
  await clock.pass(2_000);
  await earlier.close();
  await migrate('mails');
  const worker = await start((bus) => bus.work(Mails, handle));
  await clock.pass(2_000);
  await Promise.all(['a', 'b', 'c', 'd'].map((mail) => worker.enqueue(Mails, mail)));
  await clock.pass(500);
  const result = { stage: stageOf('mails'), started };
  await clock.pass(5_000);
  expect(result).toEqual({ stage: 'stored', started: 3 });
});
