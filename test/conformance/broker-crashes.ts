import { afterEach, beforeEach, expect } from '@jest/globals';
import type { Engine, EngineFeatures } from '@trunkline/bus';
import { describeEngine } from '@trunkline/testing';
import { type RestartableCluster, Nemesis } from './cluster-fixture.js';

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31));

/**
 * Title fragments of the tests during which no broker is crashed. These tests have a deadline shorter than a failover,
 * check an engine's health at one instant, or count at-least-once deliveries, which repeat when a broker crashes
 * between a delivery and its acknowledgement. All other tests must pass whichever broker crashes.
 */
const RUN_WITHOUT_CRASHES = [
  'time out',
  'stay open for a caller',
  'stay open while either end',
  'cancelled at the responder',
  'expired before its turn',
  'paused, and go on when resumed',
  'each once, when nothing fails',
  'in the order of their times',
  'take urgent jobs first',
  'a schedule',
  'a thousand at once, each its own',
  'no further than the credit',
];

/** A restartable cluster that creates engines connected to it. */
export interface CrashTestCluster extends RestartableCluster {
  engine(): Engine;
  close(): Promise<void>;
}

/** Runs the conformance suite while brokers crash one after another. `alsoWithoutCrashes` exempts more tests. */
export function describeWithBrokerCrashes(
  name: string,
  features: EngineFeatures,
  start: () => Promise<CrashTestCluster>,
  alsoWithoutCrashes: readonly string[] = [],
): void {
  const exemptTitles = new RegExp([...RUN_WITHOUT_CRASHES, ...alsoWithoutCrashes].join('|'));
  let nemesis: Nemesis | undefined;
  beforeEach(async () => {
    if (exemptTitles.test(expect.getState().currentTestName ?? '')) await nemesis?.suspend();
  }, 120_000);
  afterEach(() => nemesis?.resume());

  describeEngine(`${name} (SEED=${seed})`, {
    features,
    open: async () => {
      const cluster = await start();
      const crasher = new Nemesis(cluster, seed);
      nemesis = crasher;
      return {
        engine: () => cluster.engine(),
        close: async () => {
          await crasher.stop().finally(() => cluster.close());
          console.log(`SEED=${seed} killed ${crasher.history.length} times: ${crasher.history.join(', ')}`);
        },
      };
    },
  });
}
