import { setImmediate as tick } from 'node:timers/promises';
import { expect, it } from '@jest/globals';
import { VirtualClock } from '@trunkline/platform';
import { Channels } from '../channels.js';
import { json } from '../contracts/codec.js';
import { topic } from '../contracts/contract.js';
import type { BusEngine } from '../engine.js';
import { TrunklineError } from '../errors/error.js';
import { SendQueues } from './send-queues.js';

const Orders = topic('orders', json());

it('lets each send wait as long as the first, and keeps the order of those that outlast the outage', async () => {
  const clock = new VirtualClock();
  const startMs = clock.monotonicMs();
  let attempt = Promise.withResolvers<void>();
  const ensure = () => (attempt = Promise.withResolvers<void>()).promise;
  const channels = new Channels({ capabilities: {}, ensure } as unknown as BusEngine);
  const waits = new SendQueues({ engine: channels.engine, clock, limits: { maxPendingSends: 10 } } as never);
  const outcomes: string[] = [];
  for (let second = 0; second <= 45; second += 5) {
    if (second === 30) attempt.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'unreachable'));
    if (second === 45) attempt.resolve();
    if ([0, 10, 20, 25, 35].includes(second)) {
      waits
        .wait('orders', () => channels.ready(Orders))!
        .then(() => outcomes.push(`${second} sent`))
        .catch(() => outcomes.push(`${second} rejected at ${(clock.monotonicMs() - startMs) / 1_000}`));
    }
    await tick();
    clock.advance(5_000);
  }
  expect(outcomes).toEqual(['0 rejected at 30', '10 rejected at 40', '20 sent', '25 sent', '35 sent']);
});
