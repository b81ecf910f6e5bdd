import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryEngine } from '@trunkline/engine-memory';
import { VirtualClock, nodeRandom } from '@trunkline/platform';
import { Bus } from '../bus.js';
import { text } from '../core/codec.js';
import { queue } from '../core/contract.js';
import type { RateLimit } from '../core/handler-options.js';

let bus: Bus;
afterEach(() => bus.close());

const RATE = { count: 10, perMs: 1_000 };
const BY_TENANT: RateLimit = { ...RATE, by: (message) => message.header('tenant') ?? '' };

/** The health of a worker five seconds after one tenant has enqueued a backlog. */
async function healthWithBacklog(sharing: 'leases' | 'partitions', rate: RateLimit, backlog: number) {
  const clock = new VirtualClock();
  bus = new Bus({ service: 'shop', engine: new MemoryEngine({ clock }), clock, random: nodeRandom });
  const Mail = queue('mail', text(), { partitions: 1, sharing });
  const worker = bus.work(Mail, () => {}, { rate });
  await bus.start();
  const send = (index: number) => bus.enqueue(Mail, 'hello', { key: `${index}`, headers: { tenant: 'large' } });
  await Promise.all(Array.from({ length: backlog }, (_, index) => send(index)));
  await clock.pass(5_000);
  return worker.health();
}

describe.each(['leases', 'partitions'] as const)('a rate-limited backlog, with %s', (sharing) => {
  it('is a stall if it hides the jobs of other tenants', async () => {
    const { stalledMs, notice = '' } = await healthWithBacklog(sharing, BY_TENANT, 1_500);
    expect(stalledMs).toBeGreaterThan(4_000);
    expect(notice.includes('rate.by')).toBe(sharing === 'leases');
  });

  it.each([
    ['the worker can look past it', BY_TENANT, 900],
    ['all jobs have the same limit', RATE, 1_500],
  ])('is not a stall if %s', async (_, rate, backlog) => {
    const { stalledMs, notice } = await healthWithBacklog(sharing, rate, backlog);
    expect({ stalledMs, notice }).toEqual({ stalledMs: 0, notice: undefined });
  });
});
