import { describe, it } from '@jest/globals';
import { SimDisk } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { type Action, FIRST_TRANSACTIONAL, Model } from '../../test/log-model.js';

/** `MODEL_RUNS=50` runs fifty times as many scenarios. */
const RUNS = 60 * Number(process.env['MODEL_RUNS'] ?? 1);

const append = fc.record({
  kind: fc.constant('append' as const),
  producer: fc.nat(5),
  count: fc.integer({ min: 1, max: 3 }),
  size: fc.oneof(fc.nat(60), fc.nat(700)),
  bump: fc.nat(9).map((roll) => roll === 0),
});
const ordinary = fc.oneof(
  { arbitrary: append, weight: 12 },
  {
    arbitrary: fc.record({
      kind: fc.constant('end' as const),
      producer: fc.integer({ min: FIRST_TRANSACTIONAL, max: 5 }),
      marker: fc.constantFrom('ABORT' as const, 'COMMIT' as const),
      bump: fc.boolean(),
    }),
    weight: 6,
  },
  { arbitrary: fc.constant({ kind: 'read committed' as const }), weight: 1 },
  { arbitrary: fc.record({ kind: fc.constant('ticks' as const), count: fc.nat(40) }), weight: 6 },
  {
    arbitrary: fc.record({
      kind: fc.constant('retry' as const),
      producer: fc.integer({ min: 1, max: 4 }),
      back: fc.nat(5),
    }),
    weight: 3,
  },
  { arbitrary: fc.constant({ kind: 'flush' as const }), weight: 1 },
  { arbitrary: fc.constant({ kind: 'checkpoint' as const }), weight: 1 },
  { arbitrary: fc.constant({ kind: 'retention' as const }), weight: 1 },
  { arbitrary: fc.record({ kind: fc.constant('start' as const), percent: fc.nat(100) }), weight: 1 },
);
const rare = fc.oneof(
  {
    arbitrary: fc.record({
      kind: fc.constant('restart' as const),
      how: fc.constantFrom('clean' as const, 'kill' as const, 'crash' as const),
    }),
    weight: 3,
  },
  { arbitrary: fc.record({ kind: fc.constant('truncate' as const), percent: fc.nat(100) }), weight: 1 },
  {
    arbitrary: fc.record({
      kind: fc.constant('mode' as const),
      mode: fc.constantFrom('os' as const, 'interval' as const, 'group-commit' as const),
    }),
    weight: 1,
  },
);
const scenario: fc.Arbitrary<Action[]> = fc.array(
  fc.oneof({ arbitrary: ordinary, weight: 12 }, { arbitrary: rare, weight: 1 }),
  {
    minLength: 20,
    maxLength: 90,
  },
);

describe('a log compared with a reference model', () => {
  const limitMs = 60_000 * Math.ceil(RUNS / 60);
  it(
    'keeps every durable record once and in order, and contains nothing else, in any scenario',
    async () => {
      await fc.assert(
        fc.property(scenario, fc.integer(), async (actions, seed) => {
          const model = new Model(new SimDisk({ seed, jitter: 4 }));
          await model.open(false);
          for (const action of actions) await model.perform(action);
          await model.checkContent();
          await model.checkTransactions();
          await model.restart('crash');
          await model.restart('kill');
          await model.restart('clean');
        }),
        { numRuns: RUNS },
      );
    },
    limitMs,
  );

  it(
    'survives a power failure before each disk operation',
    async () => {
      await fc.assert(
        fc.property(
          fc.array(fc.oneof({ arbitrary: ordinary, weight: 8 }, { arbitrary: rare, weight: 1 }), {
            minLength: 12,
            maxLength: 25,
          }),
          fc.integer(),
          async (actions, seed) => {
            const complete = await runUntil(actions, seed, Number.POSITIVE_INFINITY);
            for (let cutAt = 1; cutAt <= complete.acts; cutAt++) await runUntil(actions, seed, cutAt);
          },
        ),
        { numRuns: RUNS / 15 },
      );
    },
    limitMs,
  );
});

/** Runs a scenario until the power fails, checks the recovered log, and appends to it again. */
async function runUntil(actions: readonly Action[], seed: number, cutAt: number): Promise<SimDisk> {
  const disk = new SimDisk({ seed, jitter: 3 });
  const model = new Model(disk);
  disk.powerFailsAt = cutAt;
  try {
    await model.open(false);
    for (const action of actions) {
      await model.perform(action);
      if (disk.acts >= cutAt) break;
    }
  } catch (reason) {
    if (disk.acts < cutAt) throw reason;
  }
  const played = disk.acts;
  await model.restart('crash');
  await model.perform({ kind: 'append', producer: 1, count: 2, size: 40, bump: false });
  await model.perform({ kind: 'flush' });
  await model.restart('crash');
  disk.acts = played;
  return disk;
}
