import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { utf8 } from '@trunkline/kernel';
import { BusWorld } from '@trunkline/test-support';
import { json } from '../../core/contracts/codec.js';
import { queue, topic } from '../../core/contracts/contract.js';
import { Reject, TrunklineError } from '../../core/errors/error.js';
import { readHistory } from '../../engine-kit/read-history.js';

const Pay = queue('pay', json<string>(), { tracked: true });
const LETTERS = 'pay.workers.dead';
const MARKERS = 'pay.workers.redriven';

let world: BusWorld;
afterEach(() => world.close());

async function setUp(jobStore, contract = Pay) {
  world = new BusWorld({ jobStore });
  const { store, clock } = world;
  const engine = new MemoryEngine({ store, clock, jobStore });
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, error() {}, warn: (text) => void warnings.push(text), child: () => logger };
  const bus = world.bus('shop', { engine, logger });
  const app = { isBroken: true, paid: [] as string[] };
  const worker = bus.work(contract, (name) => {
    if (app.isBroken) throw new Reject('the bank is down');
    app.paid.push(name);
  });
  await bus.start();
  const fail = async (name, options = {}) => {
    app.isBroken = true;
    await bus.enqueue(contract, name, options);
    await world.pass(100);
    app.isBroken = false;
  };
  const paid = () => world.pass(100).then(() => app.paid);
  const records = async (channel) => {
    const found = [];
    for await (const record of readHistory({ engine, clock }, channel)) found.push(record);
    return found;
  };
  const copyLetter = async (changes = {}) => {
    const [{ value, headers }] = await records(LETTERS);
    const changed = Object.entries(changes).map(([name, text]) => [name, utf8(text)]);
    await engine.publish([{ channel: LETTERS, value, headers: new Map([...headers, ...changed]) }]);
  };
  const denyMarkers = () => {
    const publish = engine.publish.bind(engine);
    engine.publish = (messages) =>
      messages[0].channel === MARKERS
        ? Promise.reject(new TrunklineError('ENGINE_REFUSED', 'denied'))
        : publish(messages);
    return () => (engine.publish = publish);
  };
  const box = bus.deadLetters('pay.workers');
  return { bus, engine, app, worker, warnings, box, fail, paid, records, copyLetter, denyMarkers };
}

describe.each([true, false])('with jobStore: %p', (jobStore) => {
  it('runs an untracked job once in concurrent redrives', async () => {
    const { box, fail, paid } = await setUp(jobStore, queue('pay', json<string>()));
    const other = world.bus('console');
    await other.start();
    await fail('ada');
    const reports = Promise.all([box.redrive(), other.deadLetters('pay.workers').redrive()]);
    expect(await paid()).toEqual(['ada']);
    expect((await reports).filter(({ redriven }) => redriven === 1)).toHaveLength(1);
  });

  it('retries more failed jobs than one batch holds, each once, while another process retries some', async () => {
    const { bus, app, paid, box } = await setUp(jobStore);
    const other = world.bus('console');
    await other.start();
    const names = Array.from({ length: 250 }, (_, index) => `job-${100 + index}`);
    for (const id of names) await bus.enqueue(Pay, id, { id });
    await paid();
    app.isBroken = false;
    const singles = ['job-150', 'job-250', 'job-349'].map((id) => other.job(Pay, id).retry());
    const retried = Promise.all([bus.jobs(Pay).retry(), ...singles]);
    await world.pass(1_000);
    expect((await retried).reduce((sum, count) => sum + Number(count), 0)).toBe(250);
    expect((await paid()).toSorted()).toEqual(names);
    expect(await box.redrive({ dryRun: true })).toMatchObject({ matched: 0 });
  });

  it('leaves a dead letter open after a crash in its redrive', async () => {
    const { engine, box, fail, paid } = await setUp(jobStore);
    await fail('ada');
    await box.redrive({ dryRun: true });
    await engine.publish([{ channel: MARKERS, value: utf8('lock crashed 0'), headers: new Map() }]);
    const early = box.redrive();
    await world.pass(120_000);
    expect(await early).toMatchObject({ redriven: 0, blocked: 1 });
    expect(await box.redrive()).toMatchObject({ redriven: 1 });
    expect(await paid()).toEqual(['ada']);
  });

  it('treats a dead letter that was written twice as one failure', async () => {
    const contract = queue('pay', json<string>());
    const { bus, box, fail, paid, copyLetter } = await setUp(jobStore, contract);
    const hook = bus.onJobFailed(contract, () => {});
    await fail('ada');
    await copyLetter();
    await world.pass(100);
    expect(await box.redrive()).toMatchObject({ redriven: 1, resolved: 1 });
    expect({ paid: await paid(), hooks: hook.health().handled }).toEqual({ paid: ['ada'], hooks: 1 });
  });

  it('never writes to a foreign channel that a dead letter names', async () => {
    const { engine, box, fail, records, copyLetter } = await setUp(jobStore);
    await engine.ensure([{ channel: 'prices' }]);
    await fail('ada');
    await copyLetter({ 'tl-origin-channel': 'prices', 'tl-job-id': 'other' });
    expect(await box.redrive({ force: true })).toMatchObject({ redriven: 1, invalid: 1 });
    expect(await records('prices')).toEqual([]);
  });

  it('runs an expired job only on request', async () => {
    const { box, fail, paid } = await setUp(jobStore);
    await fail('ada', { expiresAt: new Date(world.clock.nowMs() + 1_000) });
    await world.pass(1_000);
    expect(await box.redrive()).toMatchObject({ redriven: 0, expired: 1 });
    await box.retry(0);
    expect(await paid()).toEqual(['ada']);
  });

  it('leaves a dead letter open while another job has its id', async () => {
    const { bus, box, fail, paid } = await setUp(jobStore);
    await fail('old', { id: 'a' });
    await bus.enqueue(Pay, 'new', { id: 'a', delayMs: 1_000 });
    const results = [];
    await box.redrive({ onResult: (result) => results.push(result) });
    expect(results).toEqual([{ offset: 0, outcome: 'blocked', reason: 'an unfinished job has the id "a"' }]);
    await world.pass(2_000);
    await box.redrive();
    expect(await paid()).toEqual(['new', 'old']);
  });

  it('quarantines a tracked job that keeps failing', async () => {
    const { app, box, fail } = await setUp(jobStore);
    await fail('ada');
    app.isBroken = true;
    const quarantined = [];
    for (let round = 0; round < 4; round++) {
      quarantined.push((await box.redrive()).quarantined);
      await world.pass(100);
    }
    expect(quarantined).toEqual([0, 0, 0, 1]);
  });

  it('keeps retry() working without the right to write markers, and does not repeat that job', async () => {
    const { bus, box, fail, paid, warnings, denyMarkers } = await setUp(jobStore);
    await fail('ada', { id: 'a' });
    const allow = denyMarkers();
    await expect(box.redrive()).rejects.toThrow('denied');
    await expect(bus.job(Pay, 'a').remove()).rejects.toThrow(`Write on ${MARKERS}`);
    expect(await bus.job(Pay, 'a').retry()).toBe(true);
    expect(warnings.join()).toContain(`Write on ${MARKERS}`);
    await world.pass(100);
    allow();
    expect(await box.redrive()).toMatchObject({ redriven: 0, resolved: 1 });
    expect(await paid()).toEqual(['ada']);
  });

  it('closes the dead letter of a job that is retried with a corrected payload', async () => {
    const { bus, box, fail, paid } = await setUp(jobStore);
    await fail('adda', { id: 'a' });
    await bus.job(Pay, 'a').retry({ payload: 'ada' });
    expect(await box.redrive()).toMatchObject({ matched: 0 });
    expect(await paid()).toEqual(['ada']);
  });

  it('retries a job that a discard of 0.2.0 has left failed, but not in bulk', async () => {
    const { bus, engine, box, fail, paid } = await setUp(jobStore);
    await fail('ada', { id: 'a' });
    await box.redrive({ dryRun: true });
    await engine.publish([{ channel: MARKERS, value: utf8('0'), headers: new Map([['tl-discarded', utf8('1')]]) }]);
    expect(await bus.jobs(Pay).retry()).toBe(0);
    expect(await bus.job(Pay, 'a').retry()).toBe(true);
    expect(await paid()).toEqual(['ada']);
    await expect(box.retry(0)).rejects.toThrow('already redriven');
  });

  it('keeps the job of a truncated dead letter through a discard', async () => {
    const { bus, box, fail, paid, copyLetter } = await setUp(jobStore);
    await fail('ada', { id: 'a' });
    await copyLetter({ 'tl-truncated-from': '2000000' });
    await box.discard(1);
    expect(await bus.jobs(Pay).counts()).toMatchObject({ failed: 1 });
    expect(await bus.job(Pay, 'a').retry()).toBe(true);
    expect(await paid()).toEqual(['ada']);
  });

  it('discards the dead letters of the cleaned jobs only', async () => {
    const { bus, box, fail, paid } = await setUp(jobStore);
    await fail('old');
    await world.pass(60_000);
    await fail('new');
    expect(await bus.jobs(Pay).clean({ state: 'failed', olderThanMs: 30_000, discardDeadLetters: true })).toBe(1);
    await box.redrive();
    expect(await paid()).toEqual(['new']);
  });

  it('keeps a job that fails during a cleaning, together with its dead letter', async () => {
    const { bus, engine, box, fail } = await setUp(jobStore);
    await fail('old');
    const publish = engine.publish.bind(engine);
    engine.publish = async (messages) => {
      if (messages[0].channel === MARKERS) await new Promise((resolve) => world.clock.after(500, resolve));
      await publish(messages);
    };
    const removed = bus.jobs(Pay).clean({ state: 'failed', discardDeadLetters: true });
    await world.pass(100);
    await fail('new');
    await world.pass(2_000);
    expect(await removed).toBe(1);
    expect(await bus.jobs(Pay).counts()).toMatchObject({ failed: 1 });
    expect(await box.redrive({ dryRun: true })).toMatchObject({ matched: 1 });
  });

  it('calls a hook that may not read the markers for a job that was retried meanwhile', async () => {
    const { bus, engine, fail, paid } = await setUp(jobStore);
    const seen = [];
    const hook = bus.onJobFailed(Pay, (name) => void seen.push(name));
    hook.pause();
    await fail('ada', { id: 'a' });
    await bus.job(Pay, 'a').retry();
    expect(await paid()).toEqual(['ada']);
    const { hasChannel } = engine.capabilities;
    engine.capabilities.hasChannel = (channel) =>
      channel === MARKERS ? Promise.reject(new TrunklineError('ENGINE_REFUSED', 'denied')) : hasChannel(channel);
    hook.resume();
    await world.pass(1_000);
    expect(seen).toEqual(['ada']);
  });

  it('does not call a new hook for a job that was redriven', async () => {
    const { bus, box, fail } = await setUp(jobStore);
    for (const name of ['redriven', 'open']) await fail(name);
    await box.retry(0);
    const seen = [];
    bus.onJobFailed(Pay, (name) => void seen.push(name));
    await world.pass(1_000);
    expect(seen).toEqual(['open']);
  });

  it('calls a hook only once the job is failed', async () => {
    const { bus, engine, fail } = await setUp(jobStore);
    const publish = engine.publish.bind(engine);
    engine.publish = async (messages) => {
      await publish(messages);
      if (messages[0].channel === LETTERS) await new Promise((resolve) => world.clock.after(500, resolve));
    };
    const states = [];
    bus.onJobFailed(Pay, async (_, { jobId }) => void states.push((await bus.job(Pay, jobId).status()).state));
    await fail('ada');
    await world.pass(2_000);
    expect(states).toEqual(['failed']);
  });
});

it('waits for another operator even if its own first attempt was slow', async () => {
  const { bus, engine, box, fail } = await setUp(true);
  await fail('ada');
  await box.redrive({ dryRun: true });
  const publish = engine.publish.bind(engine);
  const write = (text) => publish([{ channel: MARKERS, value: utf8(text), headers: new Map() }]);
  await write('lock other 0');
  const loaded = new Promise((resolve) => world.clock.after(6_000, resolve));
  engine.publish = (messages) => loaded.then(() => publish(messages));
  world.clock.after(7_000, () => void write('unlock other'));
  const [retried] = await Promise.all([bus.jobs(Pay).retry(), world.pass(9_000)]);
  expect(retried).toBe(1);
});

it('resumes a redriven job at its checkpoint', async () => {
  const { bus } = await setUp(true);
  const Bill = queue('bill', json(), { tracked: true });
  const seen = [];
  bus.work(Bill, async (_, message) => {
    seen.push(message.checkpoint);
    await message.saveCheckpoint(80);
    throw new Reject('bad template');
  });
  await bus.enqueue(Bill, {});
  await world.pass(100);
  await bus.deadLetters('bill.workers').redrive();
  await world.pass(100);
  expect(seen).toEqual([undefined, 80]);
});

it('keeps the dead letter of a young job when a process whose clock is ahead cleans', async () => {
  const { box, fail } = await setUp(true);
  const { clock } = world;
  const ahead = {
    nowMs: () => clock.nowMs() + 3_600_000,
    monotonicMs: () => clock.monotonicMs(),
    after: clock.after.bind(clock),
  };
  const operator = world.bus('operator', { clock: ahead });
  await operator.start();
  await fail('ada');
  expect(await operator.jobs(Pay).clean({ state: 'failed', olderThanMs: 60_000, discardDeadLetters: true })).toBe(0);
  expect(await box.redrive()).toMatchObject({ redriven: 1 });
});

it('retries the failed jobs of one tenant', async () => {
  const { bus, box, fail, paid } = await setUp(true);
  for (const tenant of ['acme', 'globex', 'acme']) await fail(tenant, { tenant });
  expect(await bus.jobs(Pay).retry({ tenant: 'acme' })).toBe(2);
  expect(await paid()).toEqual(['acme', 'acme']);
  expect(await box.redrive({ dryRun: true })).toMatchObject({ matched: 1 });
});

it('keeps the events of a service named "workers" out of their topic', async () => {
  const { bus, records } = await setUp(true);
  const Orders = topic('orders', json());
  const service = world.bus('workers');
  let runs = 0;
  service.subscribe(Orders, () => (++runs === 1 ? Promise.reject(new Reject('no')) : undefined));
  await service.start();
  await service.publish(Orders, 1);
  await world.pass(100);
  await bus.deadLetters('orders.workers').redrive();
  await world.pass(5_000);
  expect({ runs, events: (await records('orders')).length }).toEqual({ runs: 2, events: 1 });
});
