import type { Outcome } from '../check-seed.js';
import { inVirtualTime } from '../environment.js';
import { withoutEachPart } from '../shrink.js';
import { watched } from '../watchdog.js';
import { Execution } from './execution.js';
import { type Program, programOf } from './program.js';
import * as promises from './promises.js';

const SHRINK_MS = Number(process.env.SHRINK_MS ?? 20_000);

export async function runProgram(program: Program): Promise<Outcome> {
  const environment = await inVirtualTime();
  const execution = new Execution(program, environment.clock);
  const { trace } = execution.system;
  try {
    await watched(environment.clock, () => execution.run());
  } catch (reason) {
    return { promise: 'theProgramFinishes', violations: [String(reason)], trace };
  } finally {
    await environment.close();
  }
  const results = Object.entries(promises).map(([promise, check]) => ({ promise, violations: [...check(execution)] }));
  return { promise: undefined, violations: [], ...results.find(({ violations }) => violations.length > 0), trace };
}

/** Runs the program of a seed. If it breaks a promise, throws with the smallest program found that breaks the same one. */
export async function checkSeed(seed: number): Promise<void> {
  let program = await programOf(seed);
  let outcome = await runProgram(program);
  if (outcome.promise === undefined) return;
  const untilMs = performance.now() + SHRINK_MS;
  let candidates = smallerPrograms(program);
  while (candidates.length > 0 && performance.now() < untilMs) {
    const candidate = candidates.shift()!;
    const next = await runProgram(candidate);
    if (next.promise === outcome.promise)
      [program, outcome, candidates] = [candidate, next, smallerPrograms(candidate)];
  }
  const { steps, ...settings } = program;
  const lines = [settings, ...steps].map((each) => JSON.stringify(each));
  const title = `"SEED=${seed} npm test -- test/generated/events" fails ${outcome.promise}:`;
  throw new Error([title, ...outcome.violations, '', ...lines, '', ...outcome.trace].join('\n'));
}

function smallerPrograms(program: Program): Program[] {
  const { steps } = program;
  const withFewerEvents = steps.flatMap((step, at) =>
    step.type === 'publish' ? withoutEachPart(step.events).map((events) => steps.with(at, { ...step, events })) : [],
  );
  return [...withoutEachPart(steps), ...withFewerEvents].map((each) => ({ ...program, steps: each }));
}
