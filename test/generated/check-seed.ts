import type { Environment } from './environment.js';
import { Execution } from './execution.js';
import { type Program, formatProgram, programOf } from './program.js';
import * as erasure from './promises/erasure.js';
import * as jobs from './promises/jobs.js';
import * as limits from './promises/limits.js';
import { shrink } from './shrink.js';
import { watched } from './watchdog.js';

/** Every function that these modules export is a check. */
const CHECKS = Object.entries({ ...jobs, ...limits, ...erasure });
const SHRINK_MS = Number(process.env.SHRINK_MS ?? 20_000);

export interface Outcome {
  /** The name of the first check that failed. */
  readonly promise: string | undefined;
  readonly violations: readonly string[];
  readonly trace: readonly string[];
}

/** `RUNS` seeds, from `SEED` on. */
export function seeds(defaultCount: number): number[] {
  const { SEED, RUNS = SEED === undefined ? defaultCount : 1 } = process.env;
  return Array.from({ length: Number(RUNS) }, (_, index) => Number(SEED ?? 1) + index);
}

export async function runProgram(program: Program, open: () => Promise<Environment>): Promise<Outcome> {
  const environment = await open();
  const execution = new Execution(program, environment);
  const { history } = execution;
  try {
    await watched(environment.clock, () => execution.run());
  } catch (reason) {
    return { promise: 'theProgramFinishes', violations: [String(reason)], trace: history.trace };
  } finally {
    await environment.close();
  }
  const results = CHECKS.map(([promise, check]) => ({ promise, violations: [...new Set(check(history))] }));
  const failed = results.find(({ violations }) => violations.length > 0);
  return { promise: failed?.promise, violations: failed?.violations ?? [], trace: history.trace };
}

/** Runs the program of a seed. If it breaks a promise, throws with the smallest program found that breaks the same one. */
export async function checkSeed(seed: number, open: () => Promise<Environment>): Promise<void> {
  const first = await programOf(seed);
  let outcome = await runProgram(first, open);
  if (outcome.promise === undefined) return;
  const smallest = await shrink(first, SHRINK_MS, async (program) => {
    const next = await runProgram(program, open);
    if (next.promise === outcome.promise) outcome = next;
    return outcome === next;
  });
  const { promise, violations, trace } = outcome;
  const report = [`SEED=${seed} fails ${promise}:`, ...violations, '', formatProgram(smallest), '', ...trace];
  throw new Error(report.join('\n'));
}
