import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import * as apis from '@trunkline/kafka-protocol';
import { RecordBatch, buildBatch } from '@trunkline/kafka-records';
import { ManualClock, type TestBroker, startTestBroker, until } from '@trunkline/test-support';
import {
  OTHER_WORKER,
  QUEUE,
  RawSession,
  WORKER,
  claim,
  createQueue,
  enqueue,
  join,
  valuesOf,
} from './job-exchange-fixture.js';

let test: TestBroker;
let clock: ManualClock;
let session: RawSession;

beforeEach(async () => {
  clock = new ManualClock();
  test = await startTestBroker({ clock });
  await createQueue(test);
  session = new RawSession(test.connect());
  await session.call(join({ leaseMs: 60_000 }));
});
afterEach(() => test.stop());

const RELEASE = 4;
const changeTenant = (fields = {}, attemptId = WORKER) => ({ changeTenant: { attemptId, name: 'shop', ...fields } });

async function isParked(callId: number): Promise<boolean> {
  await session.counts();
  await session.counts();
  return !session.results.has(callId);
}

describe('a claim that waits for a limited tenant', () => {
  /** Runs the tenant's first job under the limit, and parks a claim for the second. */
  async function park(limit: object, then: object = {}) {
    await enqueue(test, { value: 'first', tenant: 'shop' }, { value: 'second', tenant: 'shop' });
    await session.call(changeTenant(limit));
    const { leases } = await session.call(claim({ count: 1 }));
    await session.call(changeTenant(then, 'AAAAAAAAAAAAAAAAAAAABA'));
    const parked = session.start(claim({ number: 2 }));
    expect(await isParked(parked)).toBe(true);
    return { token: leases[0]!.token, values: async () => valuesOf(await session.next(parked)), parked };
  }

  it.each([
    ['rate interval', { rate: { count: 1, perMs: 1_050 } }, {}],
    ['hold', {}, { holdMs: { value: 1_000 } }],
  ])('wakes at the end of its %s', async (_, limit, then) => {
    const { values, parked } = await park(limit, then);
    await clock.pass(990);
    expect(await isParked(parked)).toBe(true);
    await clock.pass(20);
    expect(await values()).toEqual(['second']);
  });

  it('wakes when another call sees the end of a rate interval before the timer does', async () => {
    const { values } = await park({ rate: { count: 1, perMs: 1_050 } });
    const nowMs = clock.nowMs.bind(clock);
    clock.nowMs = () => nowMs() + 1_000;
    await session.counts();
    expect(await values()).toEqual(['second']);
  });

  it('wakes when a lease ends', async () => {
    const { token, values } = await park({ concurrency: { value: 1 } });
    await session.call({ settle: [{ token, kind: 0 }] });
    expect(await values()).toEqual(['second']);
  });

  it.each([
    ['is resumed', { pause: { isPaused: true } }, { pause: { isPaused: false } }],
    ['loses its limit', { concurrency: { value: 1 } }, { removes: [0] }],
    ['loses its hold', { holdMs: { value: 9_000 } }, { removes: [3] }],
  ])('wakes when the tenant %s', async (_, limit, change) => {
    const { values } = await park({}, limit);
    await session.call(changeTenant(change, OTHER_WORKER));
    expect(await values()).toEqual(['second']);
  });

  it('wakes when the defaults change', async () => {
    await session.call({ tenantDefaults: { attemptId: 'AAAAAAAAAAAAAAAAAAAABQ', concurrency: { value: 1 } } });
    const { values } = await park({});
    await session.call({ tenantDefaults: { attemptId: OTHER_WORKER } });
    expect(await values()).toEqual(['second']);
  });
});

describe('a call that arrives late', () => {
  it('does not overwrite a later checkpoint', async () => {
    await enqueue(test, { value: 'job' });
    const [{ token }] = (await session.call(claim())).leases;
    const save = async (sequence: number) =>
      (await session.call({ checkpoint: { token, sequence, json: utf8(`${sequence}`) } })).value;
    expect([await save(2), await save(1)]).toEqual([1, 1]);
    await session.call({ settle: [{ token, kind: RELEASE }] });
    expect([await save(1), await save(3)]).toEqual([0, 0]);
    expect(fromUtf8((await session.call(claim({ number: 2 }))).leases[0]!.resume!.checkpoint!)).toBe('2');
  });

  it('does not undo a later change of a tenant', async () => {
    const pause = changeTenant({ pause: { isPaused: true }, weight: { value: 2 } });
    for (const call of [pause, changeTenant({ pause: { isPaused: false } }, OTHER_WORKER), pause])
      await session.call(call);
    const { tenants } = await session.call({ tenants: { name: 'shop', limit: 1, after: null } });
    expect(tenants).toMatchObject([{ isPaused: false, weight: { value: 2 } }]);
  });
});

it('bounds a claim by the size of its checkpoints', async () => {
  await enqueue(test, ...Array.from({ length: 20 }, () => ({ value: 'job' })));
  const tokens = (await session.call(claim())).leases.map(({ token }) => token);
  const json = new Uint8Array(65_536).fill(49);
  session.start(...tokens.map((token) => ({ checkpoint: { token, sequence: 1, json } })));
  await session.call({ settle: tokens.map((token) => ({ token, kind: RELEASE })) });
  expect((await session.call(claim({ number: 2 }))).leases).toHaveLength(16);
  expect((await session.call(claim({ number: 3 }))).leases).toHaveLength(4);
});

it('reads no further output for a client that does not collect it', async () => {
  await enqueue(test, { value: 'job', id: 'a' });
  const [{ token }] = (await session.call(claim())).leases;
  await session.call({ emit: { token, index: 0, items: Array(2).fill(new Uint8Array(250_000)) } });
  const first = session.start(...Array(100).fill({ watchJob: { id: 'a', seen: null } }));
  const { resultBytes } = test.broker.components.jobSessions;
  await until('the first response has arrived', () => session.results.has(first));
  await clock.pass(100);
  expect(resultBytes.used).toBeLessThan(10_000_000);
  for (let at = 0; at < 100; at++) expect((await session.next(first + at)).outputs.length).toBe(2);
  expect(resultBytes.used).toBe(0);
});

describe('an admission', () => {
  const admissionsOf = ({ admissions }: apis.DecodedJobResult) => admissions.map((code) => apis.JOB_ADMISSIONS[code]);

  it('is confirmed in the response to a produce, but only to our client and if nothing was discarded', async () => {
    const ours = test.connect();
    await ours.send(apis.ApiVersions, 3, { clientSoftwareName: 'trunkline', clientSoftwareVersion: '1' });
    const responses = [
      await enqueue(ours, { value: '', id: 'a' }),
      await enqueue(test, { value: '', id: 'b' }),
      await enqueue(ours, { value: '', id: 'a' }, { value: '', id: 'c' }),
      await enqueue(ours, { value: '', id: 'd' }),
    ];
    expect(responses.map(({ areJobsAdded }) => areJobsAdded)).toEqual([true, false, false, true]);
    const first = Number(responses[2]!.baseOffset);
    expect(admissionsOf(await session.call({ admissions: [first, first + 1] }))).toEqual(['taken', 'added']);
  });

  it('waits for an earlier transaction, and is unknown if that stays open', async () => {
    const partition = test.broker.components.replicas.mustFind(QUEUE, 0);
    const producer = { crc32c, producerId: 7n, producerEpoch: 0, isTransactional: true };
    const append = (bytes: Uint8Array) => partition.append(RecordBatch.parse(bytes), undefined);
    await enqueue(test, { value: '', id: 'a' });
    append(buildBatch([{ key: null, value: utf8('open'), timestampMs: 1 }], { ...producer, baseSequence: 0 }));
    const admissions = [Number((await enqueue(test, { value: '', id: 'a' })).baseOffset)];
    const early = session.start({ admissions });
    expect(await isParked(early)).toBe(true);
    await clock.pass(1_000);
    expect(admissionsOf(await session.next(early))).toEqual(['unknown']);

    const late = session.start({ admissions });
    expect(await isParked(late)).toBe(true);
    const commit = { key: Uint8Array.of(0, 0, 0, 1), value: new Uint8Array(6), timestampMs: 1 };
    append(buildBatch([commit], { ...producer, isControl: true }));
    expect(admissionsOf(await session.next(late))).toEqual(['taken']);
  });
});
