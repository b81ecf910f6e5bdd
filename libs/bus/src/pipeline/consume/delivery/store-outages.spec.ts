import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../../../bus.js';
import type { ClaimCheck } from '../../../core/messages/claims.js';
import { text } from '../../../core/contracts/codec.js';
import { queue, topic } from '../../../core/contracts/contract.js';
import type { DedupeStore } from '../../../core/dedupe-store.js';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { fixed } from '../../../core/options/retry.js';
import { MemoryDedupeStore } from './memory-dedupe-store.js';

const Job = queue('job', text(), { retry: { attempts: 2, backoff: fixed(10) } });
const Prices = topic('prices', text(), { tombstones: true, partitions: 1 });
const DAY_MS = 86_400_000;

let bus: Bus;
afterEach(() => bus.close());

function setUp() {
  const clock = new VirtualClock();
  const failing = new Set<string>();
  const failIf = (method: string): void => {
    if (failing.has(method)) throw new TrunklineError('STORE_UNAVAILABLE', `${method}: connection refused`);
  };
  const payloads: Uint8Array[] = [];
  const claims: ClaimCheck = {
    overBytes: 0,
    put: async (payload) => ({
      key: String(payloads.push(payload) - 1),
      bytes: payload.length,
      sha256: '0'.repeat(64),
    }),
    get: async ({ key }) => (failIf('get'), payloads[Number(key)]!),
  };
  const keys = new MemoryDedupeStore(clock);
  const store: DedupeStore = {
    claim: (key, ttlMs) => (failIf('claim'), keys.claim(key, ttlMs)),
    done: (key, ttlMs) => (failIf('done'), keys.done(key, ttlMs)),
    release: (key) => (failIf('release'), keys.release(key)),
  };
  bus = new Bus({ service: 'shop', engine: new MemoryEngine({ clock }), clock, random: nodeRandom, claims });
  return { clock, failing, idempotent: { store, ttlMs: DAY_MS } };
}

describe('with retry.never: [Error]', () => {
  const retry = { never: [Error] };

  it.each(['get', 'claim'])('a job waits while %s fails', async (method) => {
    const { clock, failing, idempotent } = setUp();
    const handled: string[] = [];
    bus.work(Job, (job) => void handled.push(job), { idempotent, retry });
    await bus.start();
    failing.add(method);
    await bus.enqueue(Job, 'a');
    await clock.pass(10_000);
    failing.clear();
    await clock.pass(60_000);
    expect(handled).toEqual(['a']);
  });

  it('RetryLater postpones a job, and the next error is final', async () => {
    const { clock } = setUp();
    const errors = [new RetryLater(10), new Error('failed'), new Error('unreached')];
    const worker = bus.work(Job, () => Promise.reject(errors.shift()), { retry });
    await bus.start();
    await bus.enqueue(Job, 'a');
    await clock.pass(10_000);
    expect(errors).toHaveLength(1);
    expect(worker.health()).toMatchObject({ retried: 1, deadLettered: 1 });
  });
});

describe('while a store is unavailable', () => {
  it.each(['get', 'claim', 'done'])('health is down if %s fails, and the job runs once in the end', async (method) => {
    const { clock, failing, idempotent } = setUp();
    const handled: string[] = [];
    const worker = bus.work(Job, (job) => void handled.push(job), { idempotent });
    await bus.start();
    failing.add(method);
    await bus.enqueue(Job, 'a');
    await clock.pass(60_000);
    expect(bus.health().status).toBe('down');
    expect(worker.health().reason).toContain(`${method}: connection refused`);
    failing.clear();
    await clock.pass(60_000);
    expect(handled).toEqual(['a']);
    expect(bus.health().status).toBe('up');
    expect(worker.health()).toMatchObject({ handled: 1, deadLettered: 0 });
  });

  it('a job outlasts the bound of 1,000 deliveries', async () => {
    const { clock, failing, idempotent } = setUp();
    const attempts: number[] = [];
    bus.work(Job, (_job, { attempt }) => void attempts.push(attempt), { idempotent });
    await bus.start();
    failing.add('claim');
    await bus.enqueue(Job, 'a');
    await clock.pass(2_100_000);
    failing.clear();
    await clock.pass(5_000);
    expect(attempts).toHaveLength(1);
    expect(attempts[0]).toBeGreaterThan(1_000);
  });

  it('a job that has waited for 1,000 deliveries can still be postponed, but not indefinitely', async () => {
    const { clock, failing } = setUp();
    const attempts: number[] = [];
    const worker = bus.work(Job, (_job, { attempt }) => {
      attempts.push(attempt);
      throw new RetryLater(1_000);
    });
    await bus.start();
    failing.add('get');
    await bus.enqueue(Job, 'a');
    await clock.pass(7 * 3_600_000);
    failing.clear();
    await clock.pass(60_000);
    expect(attempts[0]).toBeGreaterThan(1_000);
    expect(worker.health()).toMatchObject({ deadLettered: 0 });
    await clock.pass(1_000_000);
    expect(worker.health()).toMatchObject({ deadLettered: 1 });
  });

  it('a key that could not be released does not block the retry', async () => {
    const { clock, failing, idempotent } = setUp();
    let runs = 0;
    const handler = (): void => {
      if (++runs === 1) throw new Error('first attempt');
    };
    const worker = bus.work(Job, handler, { idempotent });
    await bus.start();
    failing.add('release');
    await bus.enqueue(Job, 'a');
    await clock.pass(5_000);
    failing.clear();
    await clock.pass(5_000);
    expect(worker.health()).toMatchObject({ handled: 1, deadLettered: 0 });
    expect(runs).toBe(2);
  });

  it('a table skips no record, neither while loading nor later', async () => {
    const { clock, failing } = setUp();
    await bus.start();
    await bus.publish(Prices, '1', { key: 'tea' });
    failing.add('get');
    const table = bus.table(Prices);
    await expect(table.ready()).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    failing.clear();
    await table.ready();
    failing.add('get');
    await bus.publish(Prices, '2', { key: 'milk' });
    await clock.pass(1_000);
    expect(bus.health().status).toBe('down');
    failing.clear();
    await clock.pass(20_000);
    expect(Object.fromEntries(table)).toEqual({ tea: '1', milk: '2' });
    expect(bus.health().status).toBe('up');
  });
});
