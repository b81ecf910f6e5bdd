import { afterEach, beforeEach, expect } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import { describeEngine, type EngineFeatures } from '@trunkline/test-support';
import { type RestartableCluster, Nemesis } from './cluster-fixture.js';
import { RUN_WITHOUT_CRASHES } from './crash-exemptions.js';

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31));

/** A restartable cluster that creates engines connected to it. */
export interface CrashTestCluster extends RestartableCluster {
  engine(): BusEngine;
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
    crashes: true,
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
