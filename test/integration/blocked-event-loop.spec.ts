import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { json, queue } from '@trunkline/bus';
import { until } from '@trunkline/testing';
import { EmbeddedFixture } from './embedded-fixture.js';

let fixture: EmbeddedFixture;
beforeEach(async () => {
  fixture = await EmbeddedFixture.start();
});
let ticker: NodeJS.Timeout | undefined;
afterEach(() => (clearInterval(ticker), fixture.close()));

const SESSION_MS = 1_000;
const BLOCK_MS = 1_200;
const CRASHES = 5;

/**
 * Counts the times that a busy machine has stopped this process outside `block`. If that happens between the grant of a
 * lease and the start of its handler, the lease expires, and the broker counts a crash that has no run.
 */
function watchStalls(): { count: number; block: () => void } {
  let lastMs = performance.now();
  const tick = (): void => {
    if (performance.now() - lastMs >= SESSION_MS / 2) stalls.count += 1;
    lastMs = performance.now();
  };
  const block = (): void => {
    tick();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCK_MS);
    lastMs += BLOCK_MS;
  };
  const stalls = { count: 0, block };
  ticker = setInterval(tick, 20);
  return stalls;
}

it('a leased job of a log-based queue that always blocks past the session timeout is dead-lettered', async () => {
  const Render = queue('render', json<number>(), { partitions: 1, sharing: 'leases' });
  const bus = fixture.bus('shop', { sessionTimeoutMs: SESSION_MS });
  const attempts: number[] = [];
  const stalls = watchStalls();
  bus.work(Render, async (_job, { attempt, signal }) => {
    attempts.push(attempt);
    const revoked = new Promise((resolve) => signal.addEventListener('abort', resolve));
    stalls.block();
    if (!signal.aborted) await revoked;
  });
  await bus.start();
  await bus.enqueue(Render, 1);
  await until(
    'the job is dead-lettered or has run too often',
    () => bus.health().lanes[0]!.deadLettered > 0 || attempts.length > CRASHES,
    25_000,
  );
  expect(attempts.length).toBeLessThanOrEqual(CRASHES);
  expect(attempts.length).toBeGreaterThanOrEqual(Math.max(1, CRASHES - stalls.count));
});
