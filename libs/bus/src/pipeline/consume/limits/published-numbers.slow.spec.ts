import { describe, expect, it } from '@jest/globals';
import { sleep } from '@trunkline/kernel';
import {
  Embed,
  cost,
  sum,
  world,
  server,
  runs,
  processOf,
  record,
  send,
  started,
  useLimitWorld,
} from '../../../../test/limit-world.js';
import type { Message } from '../../../core/messages/message.js';
import { type NamedLimitOptions, limit } from '../../../core/options/named-limit.js';

useLimitWorld();

/** The most that any window of `perMs` has seen. A fixed window or a token bucket refuses nothing that this admits. */
function busiestWindow(perMs: number): number {
  const inWindow = (fromMs: number) => runs.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + perMs);
  return Math.max(...runs.map(({ atMs }) => sum(inWindow(atMs).flatMap(({ costs }) => costs))));
}

describe("a provider's published numbers", () => {
  it.each<[NamedLimitOptions & { perMs: number }, number, number]>([
    [{ perMs: 1_000, runs: 10 }, 1, 0.85],
    [{ perMs: 1_000, runs: 500 }, 1, 0.85], // These runs are cheap enough to share their requests.
    [{ perMs: 5_000, runs: 20 }, 1, 0.85],
    [{ perMs: 10_000, runs: 100 }, 1, 0.9],
    [{ perMs: 60_000, runs: 3 }, 1, 0.9],
    [{ perMs: 1_000, cost: 10_000 }, 399, 0.85],
    [{ perMs: 10_000, cost: 10_000 }, 399, 0.9],
    [{ perMs: 60_000, cost: 10_000 }, 399, 0.9],
  ])('%j are never exceeded by three workers with runs of %d, which use %d of them', async (numbers, tokens, share) => {
    const [allowed, periods] = [numbers.runs ?? numbers.cost!, 6];
    const buses = [processOf(), processOf(), processOf()];
    const run = async (given: number, message: Message): Promise<void> => {
      await sleep(world.clock, (message.offset * 7) % 20); // The network's jitter.
      record(given, message);
    };
    server.latencyMs = 2;
    for (const bus of buses) bus.work(Embed, run, { rate: { limit: limit('model', numbers), cost } });
    await started(...buses);
    await send(buses[0]!, Embed, Math.ceil((allowed / tokens) * periods), tokens);
    await world.pass(periods * numbers.perMs);
    expect(busiestWindow(numbers.perMs)).toBeLessThanOrEqual(allowed);
    expect((runs.length * tokens) / (allowed * periods)).toBeGreaterThanOrEqual(share);
  });
});
