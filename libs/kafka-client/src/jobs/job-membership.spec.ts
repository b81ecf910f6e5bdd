import { expect, it } from '@jest/globals';
import { setImmediate } from 'node:timers/promises';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { KafkaError } from '../error.js';
import type { JobClient } from './job-client.js';
import { JobMembership } from './job-membership.js';
import type { JobCall } from './job-session.js';

const REFUSED = new KafkaError('UNREACHABLE', 'connection refused');

/** A worker that waits for the jobs of an empty queue, whose leader can become unreachable. */
function idleWorker() {
  const clock = new VirtualClock();
  const open = new Set<JobCall>();
  let isReachable = true;
  const client = {
    options: { leaseMs: 30_000 },
    cluster: { ports: { clock, random: nodeRandom }, after: clock.after.bind(clock) },
    backoff: () => new Promise<void>((resolve) => clock.after(100, resolve)),
    start(call: JobCall) {
      open.add(call);
      queueMicrotask(() => {
        if (!isReachable) call.onError(REFUSED);
        else if (call.operation.join) call.onResult({ isPartial: true, revoked: [] } as never, 0);
      });
      return { cancel() {}, abandon: () => open.delete(call) };
    },
  };
  const membership = new JobMembership(client as unknown as JobClient, { topic: 'mail', partition: 0, onRevoked() {} });
  const errors: unknown[] = [];
  const demand = { count: 1, bytes: 1, perKeyMax: 1 };
  membership.claim(demand, true, new AbortController().signal).catch((error: unknown) => errors.push(error));
  async function pass(ms: number) {
    for (let passedMs = 0; passedMs < ms; passedMs += 100) {
      await setImmediate();
      clock.advance(100);
    }
    await setImmediate();
  }
  async function outage(ms: number) {
    isReachable = false;
    for (const call of open) if (open.delete(call)) call.onError(REFUSED);
    await pass(ms);
    isReachable = true;
  }
  return { errors, pass, outage };
}

it('does not add up the brief failovers during one waiting claim, and still rejects after 2 s', async () => {
  const { errors, pass, outage } = idleWorker();
  await pass(5_000);
  for (let restart = 0; restart < 3; restart++) {
    await outage(1_000);
    await pass(5_000);
  }
  expect(errors).toEqual([]);
  await outage(2_000);
  expect(errors).toEqual([REFUSED]);
});

it('rejects a claim whose leader keeps failing right after it has returned', async () => {
  const { errors, pass, outage } = idleWorker();
  await pass(5_000);
  for (let flap = 0; flap < 3; flap++) {
    await outage(1_000);
    await pass(300);
  }
  expect(errors).toEqual([REFUSED]);
});
