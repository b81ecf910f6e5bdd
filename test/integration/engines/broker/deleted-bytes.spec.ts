// Searches an embedded broker's data directory and a claim store for payloads, with default settings and a shifted clock.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock } from '@trunkline/platform';
import { RecordingLogger, filesWith, until } from '@trunkline/test-support';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const WAIT_MS = 20_000;
const SECRET = 'the diagnosis of the customer';
const LARGE_BYTES = 300_000;
const Reports = queue('reports', json<string>(), { tracked: true, result: json<string>() });
const Orders = topic('orders', json<string>(), { partitions: 1 });

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  jest.restoreAllMocks();
}, WAIT_MS);

async function setUp() {
  const root = mkdtempSync(join(tmpdir(), 'trunkline-deleted-'));
  cleanups.push(() => rmSync(root, { recursive: true, force: true }));
  let shiftMs = 0;
  jest.spyOn(nodeClock, 'nowMs').mockImplementation(() => Date.now() + shiftMs);
  const set = { 'log.retention.check.interval.ms': '50' };
  const broker = await EmbeddedBroker.start({ dataDir: join(root, 'data'), set });
  cleanups.push(() => broker.close());
  const logger = new RecordingLogger();

  async function start(register: (bus: Bus) => unknown = () => {}): Promise<Bus> {
    const claims = claimCheck({ store: folder(join(root, 'claims')) });
    const bus = new Bus({ service: 'clinic', engine: broker.engine(), claims, logger });
    cleanups.push(() => bus.close());
    register(bus);
    await bus.start();
    return bus;
  }
  /** The folders that have a file with the text, such as `data/orders-0`. */
  const holders = (text = SECRET) => [
    ...new Set(filesWith(root, text).map((path) => path.split(/[\\/]/).slice(0, -1).join('/'))),
  ];
  const untilGone = (text = SECRET) =>
    until(`no file has "${text}"`, () => (expect(holders(text)).toEqual([]), true), WAIT_MS);
  const moveTo = (ms: number): void => void (shiftMs = ms);
  return { start, holders, untilGone, moveTo, logger };
}

describe('with default settings', () => {
  it('a removed job leaves the disk within 15 days, and the delayed jobs beside it still run', async () => {
    const { start, holders, untilGone, moveTo, logger } = await setUp();
    const ran: string[] = [];
    const bus = await start((it) => it.work(Reports, (text) => (ran.push(text), `read ${text}`)));
    const job = bus.job(Reports, (await bus.enqueue(Reports, SECRET)).id);
    await job.result();
    await job.remove();
    const reminders: string[] = [];
    for (let hours = 0; hours < 7 * 24; hours += 9) {
      moveTo(hours * HOUR_MS);
      reminders.push(`reminder ${hours}`.padEnd(20_000));
      await bus.enqueue(Reports, reminders.at(-1)!, { delayMs: 300 * DAY_MS });
    }
    expect(holders()).toEqual(['data/reports-0']);
    moveTo(15 * DAY_MS - HOUR_MS);
    await untilGone();

    moveTo(310 * DAY_MS);
    await bus.enqueue(Reports, 'now');
    await until('the reminders have run', () => ran.length === reminders.length + 2, WAIT_MS);
    expect(ran).toEqual(expect.arrayContaining(reminders));
    expect([...logger.messages('warn'), ...logger.messages('error')]).toEqual([]);
  });

  it('an erased tenant leaves the claim store immediately and the broker within 15 days, and others stay', async () => {
    const { start, holders, untilGone, moveTo } = await setUp();
    const work = (bus: Bus) =>
      bus.work(Reports, (text) => (text.startsWith('fails') ? Promise.reject(new Error(SECRET)) : text), {
        retry: { attempts: 1 },
      });
    const bus = await start(work);
    const send = async (tenant: string, text: string, delayMs = 0) =>
      bus.job(Reports, (await bus.enqueue(Reports, text, { tenant, delayMs })).id);
    for (const text of [SECRET, SECRET.padEnd(LARGE_BYTES)]) {
      await (await send('ada', text)).result();
      await expect((await send('ada', `fails ${text}`)).result()).rejects.toThrow(SECRET);
      await send('ada', text, 300 * DAY_MS);
    }
    for (const bytes of [100_000, LARGE_BYTES]) await send('bob', 'still needed'.padEnd(bytes), 300 * DAY_MS);
    expect(holders().toSorted()).toEqual(['claims', 'data/reports-0', 'data/reports.workers.dead-0']);
    await bus.tenant(Reports, 'ada').erase();
    expect(holders().toSorted()).toEqual(['data/reports-0', 'data/reports.workers.dead-0']);
    moveTo(15 * DAY_MS - HOUR_MS);
    await start(work);
    await untilGone();
    expect(holders('still needed').toSorted()).toEqual(['claims', 'data/reports-0']);
    // The log now has only copies of these jobs, which `history` skips.
    await bus.tenant(Reports, 'bob').erase();
    expect(holders('still needed')).toEqual(['data/reports-0']);
  });

  it("a completed job's large payload leaves the claim store with the scans of its workers", async () => {
    const { start, holders, untilGone, moveTo } = await setUp();
    const work = (bus: Bus) => bus.work(Reports, () => 'done');
    const bus = await start(work);
    await bus.job(Reports, (await bus.enqueue(Reports, SECRET.padEnd(LARGE_BYTES))).id).result();
    await bus.enqueue(Reports, 'still needed'.padEnd(LARGE_BYTES), { delayMs: 300 * DAY_MS });
    expect(holders()).toEqual(['claims']);
    moveTo(15 * DAY_MS);
    await start(work);
    await until('the first scan has ended', () => holders('"atMs"').includes('claims'), WAIT_MS);
    moveTo(16 * DAY_MS + HOUR_MS);
    await start(work);
    await untilGone();
    expect(holders('still needed')).toEqual(['claims']);
  });

  it('a handled event leaves the disk within 8 days, while more arrive', async () => {
    const { start, holders, untilGone, moveTo } = await setUp();
    const bus = await start((it) => it.subscribe(Orders, () => {}));
    await bus.publish(Orders, SECRET);
    for (let hours = 3; hours < 7 * 24; hours += 3) {
      moveTo(hours * HOUR_MS);
      await bus.publish(Orders, `order ${hours}.`);
    }
    expect(holders()).toEqual(['data/orders-0']);
    moveTo(8 * DAY_MS - HOUR_MS);
    await untilGone();
    expect(holders('order 24.')).toEqual(['data/orders-0']);
  });

  it('a discarded dead letter leaves the disk after a week, although no later one follows it', async () => {
    const { start, holders, untilGone, moveTo } = await setUp();
    const fail = () => Promise.reject(new Error('rejected'));
    const subscribe = (bus: Bus) => bus.subscribe(Orders, fail, { retry: { attempts: 1 } });
    const bus = await start(subscribe);
    await bus.publish(Orders, SECRET);
    await until('there is a dead letter', () => holders().includes('data/orders.clinic.dead-0'), WAIT_MS);
    await bus.deadLetters('orders.clinic').discard(0);
    moveTo(8 * DAY_MS - HOUR_MS);
    await start(subscribe);
    await untilGone();
  });

  it('a recorded call leaves the disk within two hours, while more arrive', async () => {
    const { start, holders, untilGone, moveTo } = await setUp();
    const Echo = call('echo', { request: json<string>(), reply: json<string>(), record: 'payloads' });
    const bus = await start((it) => it.respond(Echo, (text) => text));
    await bus.request(Echo, SECRET);
    await until('the request and the reply are recorded', () => holders().length === 2, WAIT_MS);
    for (let minutes = 10; minutes <= 130; minutes += 10) {
      moveTo(minutes * 60_000);
      await bus.request(Echo, 'later');
    }
    await untilGone();
  });
});
