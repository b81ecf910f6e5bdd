import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { JOB_STATES } from '@trunkline/job-store';
import * as apis from '@trunkline/kafka-protocol';
import { ManualClock, type TestBroker, startTestBroker, until } from '@trunkline/test-support';
import {
  OTHER_WORKER,
  QUEUE,
  RawSession,
  WORKER,
  claim,
  createQueue,
  enqueue,
  errorOf,
  join,
  valuesOf,
} from './job-exchange-fixture.js';

let test: TestBroker;
let clock: ManualClock;

beforeEach(async () => {
  clock = new ManualClock();
  test = await startTestBroker({ clock });
  await createQueue(test);
});
afterEach(() => test.stop());

const connect = (clientId?: string) => new RawSession(test.connect(clientId));

async function joined(fields = {}, clientId?: string): Promise<RawSession> {
  const session = connect(clientId);
  expect(await session.call(join(fields))).toMatchObject({ errorCode: 0, isPartial: true });
  return session;
}

async function disconnect(session: RawSession): Promise<void> {
  const { metrics } = test.broker;
  const open = metrics.connectionsOpen;
  session.client.close();
  await until('the connection has closed', () => metrics.connectionsOpen < open);
}

describe('a session', () => {
  it('is not offered to other clients', async () => {
    const offered = async (clientSoftwareName: string) => {
      const { apiKeys } = await test.send(apis.ApiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1' });
      return apiKeys.some(({ apiKey }) => apiKey === apis.JobExchange.key);
    };
    expect({ ours: await offered('trunkline'), other: await offered('librdkafka') }).toEqual({
      ours: true,
      other: false,
    });
  });

  it('responds to other calls while a claim and a wait are parked', async () => {
    const session = await joined();
    await enqueue(test, { value: 'first', id: 'a' });
    const { leases } = await session.call(claim());
    const parked = session.start(claim({ number: 2 }));
    const waiting = session.start({ lookup: { id: 'a', withRecord: false, waits: true } });
    expect(await session.call({ renew: [leases[0]!.token, 7] })).toMatchObject({ lost: [7], revoked: [] });
    expect(session.results.has(waiting)).toBe(false);

    await session.call({ settle: [{ token: leases[0]!.token, kind: 0, result: Uint8Array.of(42) }] });
    expect([...(await session.next(waiting)).jobs[0]!.result!]).toEqual([42]);
    await enqueue(test, { value: 'second' });
    expect(valuesOf(await session.next(parked))).toEqual(['second']);
  });

  it('rejects a request that continues a session of another connection', async () => {
    const response = await test.send(apis.JobExchange, 0, { sequence: 5, maxWaitMs: 0, calls: [], cancels: [] });
    expect(errorOf(response)).toBe('FETCH_SESSION_ID_NOT_FOUND');
  });

  it('ends a cancelled claim without jobs, and leaves later jobs to others', async () => {
    const session = await joined();
    const parked = session.start(claim());
    session.cancel(parked);
    expect(await session.next(parked)).toMatchObject({ errorCode: 0, leases: [] });
    await enqueue(test, { value: 'job' });
    expect(await session.counts()).toEqual({ waiting: 1, running: 0, workers: 1 });
  });

  const INVALID = [
    ['a token must be an integer', { renew: [NaN] }],
    ['delayMs must be from 0', { settle: [{ token: 1, kind: 3, postpone: { delayMs: -1 } }] }],
    ['a retry must have a delay', { settle: [{ token: 1, kind: 2 }] }],
    [
      'delayMs must be from 0',
      { settle: [{ token: 1, kind: 2, retry: { delayMs: NaN, attempt: 2, failures: null } }] },
    ],
    [
      'the length of an error message',
      { settle: [{ token: 1, kind: 1, error: { code: 'X', text: 'x'.repeat(501) } }] },
    ],
    ['progress must be JSON', { progress: { token: 1, json: '{' } }],
    ['the size of a job id', { lookup: { id: 'é'.repeat(513), withRecord: false, waits: false } }],
    ['leaseMs must be from', join({ leaseMs: 0 })],
    ['count must be from', claim({ count: 20_001 })],
    ['a repetition must have a due time', { settle: [{ token: 1, kind: 6 }] }],
    ['a checkpoint must be JSON', { checkpoint: { token: 1, sequence: 1, json: Uint8Array.of(123) } }],
    ['the size of a checkpoint', { checkpoint: { token: 1, sequence: 1, json: new Uint8Array(65_537).fill(49) } }],
    ['the size of the items', { emit: { token: 1, index: 0, items: Array(3).fill(new Uint8Array(200_000)) } }],
    ['can be cleaned', { cleanScope: { attemptId: WORKER, kind: null, state: 1, olderThanMs: 0 } }],
    ['weight', { changeTenant: { attemptId: WORKER, name: 'a', weight: { value: 1_001 } } }],
    ['rate', { tenantDefaults: { attemptId: WORKER, rate: { count: NaN, perMs: 1 } } }],
    ['set', { cancelSet: { attemptId: WORKER, name: 'é'.repeat(129) } }],
    ['the number of operations', { stats: {}, disown: {} }],
  ] as const;

  it('rejects only the invalid calls of a request', async () => {
    const session = connect();
    for (const [message, operation] of INVALID) {
      const first = session.start(operation, { stats: {} });
      const result = await session.next(first);
      expect({ code: errorOf(result), message: result.errorMessage }).toEqual({
        code: 'INVALID_REQUEST',
        message: expect.stringContaining(message),
      });
      expect(await session.next(first + 1)).toMatchObject({ errorCode: 0 });
    }
  });

  it('returns the first outcome of a repeated purge or cancellation', async () => {
    await enqueue(test, { value: 'a', id: 'a' }, { value: 'b' }, { value: 'c' });
    const cancel = (attemptId: string) => ({ change: { attemptId, id: 'a', kind: 0, retriedForMs: 0 } });
    const purge = { purgeStates: { attemptId: OTHER_WORKER, states: [JOB_STATES.indexOf('waiting')] } };
    const values = [];
    for (const operation of [cancel(WORKER), cancel(WORKER), cancel('AAAAAAAAAAAAAAAAAAAABA'), purge, purge]) {
      values.push((await connect().call(operation)).value);
    }
    expect(values).toEqual([1, 1, 0, 2, 2]);
  });
});

describe('a worker that joins again', () => {
  it('gets back the leases of a lost result, without a crash', async () => {
    await enqueue(test, { value: 'job', key: 'k' });
    await (await joined()).call(claim({ number: 7 }));
    const session = await joined({ epoch: 2, lostClaims: [7] });
    expect((await session.call(claim({ epoch: 2, number: 8 }))).leases).toMatchObject([{ history: null }]);
  });

  it('fences the join and the claim that arrive late on its earlier connection', async () => {
    await enqueue(test, { value: 'job' });
    const session = await joined({ epoch: 2, lostClaims: [1] });
    const stale = connect();
    const first = stale.start(join(), claim());
    expect([errorOf(await stale.next(first)), errorOf(await stale.next(first + 1))]).toEqual([
      'INVALID_FETCH_SESSION_EPOCH',
      'INVALID_FETCH_SESSION_EPOCH',
    ]);
    expect(await session.counts()).toEqual({ waiting: 1, running: 0, workers: 1 });
  });
});

describe('a worker whose connection closes', () => {
  beforeEach(() => enqueue(test, { value: 'keyed', key: 'k' }, { value: 'plain' }));

  it.each([
    ['after the grace period', true, 500],
    ['at the end of their leases if it does not abort them earlier', false, 10_000],
  ])('loses its jobs %s', async (_, abortsWithinGrace, afterMs) => {
    const session = await joined({ abortsWithinGrace });
    await session.call(claim());
    await disconnect(session);
    const other = await joined({ workerId: OTHER_WORKER });
    await clock.pass(afterMs - 1);
    expect(await other.counts()).toEqual({ waiting: 0, running: 2, workers: 1 });
    await clock.pass(2);
    const result = await other.call(claim({ workerId: OTHER_WORKER }));
    expect(valuesOf(result)).toEqual(['keyed', 'plain']);
    expect(result.leases[0]!.history).toMatchObject({ crashes: 1, starts: 2 });
  });

  it('keeps its jobs if it returns in time', async () => {
    const session = await joined();
    await session.call(claim());
    await disconnect(session);
    const again = await joined({ epoch: 2 });
    await clock.pass(2_000);
    expect(await again.counts()).toEqual({ waiting: 0, running: 2, workers: 1 });
  });

  it('gives back the leases that were never sent', async () => {
    const [session, observer] = [await joined(), connect()];
    await session.call(claim());
    await session.next(session.start({}, claim({ number: 2 }))); // No request is left that a result could use.
    await enqueue(test, { value: 'unsent', key: 'other' });
    expect(await observer.counts()).toMatchObject({ running: 3 });
    await disconnect(session);
    expect(await observer.counts()).toEqual({ waiting: 1, running: 2, workers: 0 });
  });
});

describe('a worker that is blocked', () => {
  it('gets no job until it sends its next request', async () => {
    const [session, observer] = [await joined(), connect()];
    const first = session.start({}, claim());
    await session.next(first);
    await clock.pass(2_000);
    await enqueue(test, { value: 'later' });
    expect(await observer.counts()).toMatchObject({ waiting: 1 });
    expect(valuesOf(await session.next(first + 1))).toEqual(['later']);
  });

  it('keeps its lease when the broker closes its connection as idle', async () => {
    await enqueue(test, { value: 'long' });
    await (await joined({ leaseMs: 3_600_000 })).call(claim());
    await clock.pass(610_000);
    await until('the worker has left', async () => (await connect().counts()).workers === 0);
    await clock.pass(1_000);
    expect(await connect().counts()).toEqual({ waiting: 0, running: 1, workers: 0 });
  });
});

describe('the limits', () => {
  it('leases nothing to a client over its quota, and still renews its leases', async () => {
    const entity = [{ entityType: 'client-id', entityName: 'slow' }];
    const entries = [{ entity, ops: [{ key: 'consumer_byte_rate', value: 1_000, remove: false }] }];
    await test.send(apis.AlterClientQuotas, 1, { entries, validateOnly: false });
    await enqueue(test, { value: 'x'.repeat(15_000) }, { value: 'next' });
    const session = await joined({ leaseMs: 60_000 }, 'slow');
    const { leases } = await session.call(claim({ count: 1 }));
    const parked = session.start(claim({ number: 2 }));
    expect(await session.call({ renew: [leases[0]!.token] })).toMatchObject({ errorCode: 0, lost: [] });
    expect(await session.counts()).toMatchObject({ waiting: 1 });
    await clock.pass(20_000);
    expect(valuesOf(await session.next(parked))).toEqual(['next']);
  });

  it('bounds a claim by the size of its headers too', async () => {
    for (let count = 0; count < 12; count++) await enqueue(test, { value: `${count}`, pad: 1_000_000 });
    const session = await joined();
    expect((await session.call(claim())).leases).toHaveLength(9);
    expect((await session.call(claim({ number: 2 }))).leases).toMatchObject(Array(3).fill({ history: null }));
  });

  it('reads no further records for a client that does not collect them', async () => {
    await enqueue(test, { value: 'x'.repeat(1_000_000), id: 'large' });
    const session = connect();
    const first = session.start(...Array(100).fill({ lookup: { id: 'large', withRecord: true, waits: false } }));
    const { resultBytes, callBytes } = test.broker.components.jobSessions;
    await until('the first response has arrived', () => session.results.size > 0);
    await clock.pass(100);
    expect(resultBytes.used).toBeLessThan(20_000_000);
    for (let at = 0; at < 100; at++) expect((await session.next(first + at)).records?.length).toBeGreaterThan(1e6);
    expect({ results: resultBytes.used, calls: callBytes.used }).toEqual({ results: 0, calls: 0 });
  });

  it('rejects waits beyond its memory, and still serves the workers', async () => {
    await test.stop();
    test = await startTestBroker({ clock, resources: { heapBytes: 16 * 2 ** 20 } });
    await createQueue(test);
    await enqueue(test, { value: 'job', id: 'a' });
    const session = await joined();
    const first = session.start(...Array(1_000).fill({ lookup: { id: 'a', withRecord: false, waits: true } }));
    expect(errorOf(await session.next(first + 999))).toBe('THROTTLING_QUOTA_EXCEEDED');
    const { leases } = await session.call(claim());
    await session.call({ settle: [{ token: leases[0]!.token, kind: 0 }] });
    expect((await session.next(first)).jobs).toHaveLength(1);
  });

  it('fails a job whose result does not fit into the log', async () => {
    await enqueue(test, { value: 'job', id: 'a' });
    const session = await joined();
    const { leases } = await session.call(claim());
    await session.call({ settle: [{ token: leases[0]!.token, kind: 0, result: new Uint8Array(2_000_000) }] });
    const { jobs } = await session.call({ lookup: { id: 'a', withRecord: false, waits: true } });
    expect(jobs[0]!.error).toMatchObject({ code: 'MESSAGE_TOO_LARGE' });
  });

  it('rejects a request with too many calls', async () => {
    const calls = Array.from({ length: 1_001 }, (_, callId) => ({ callId, topic: QUEUE, partition: 0 }));
    const response = await test.send(apis.JobExchange, 0, { sequence: 0, maxWaitMs: 0, calls, cancels: [] });
    expect(errorOf(response)).toBe('INVALID_REQUEST');
  });
});
