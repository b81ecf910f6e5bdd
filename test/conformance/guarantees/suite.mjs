import { afterAll, beforeAll, describe, it } from '@jest/globals';
import * as cases from './cases.mjs';
import { GUARANTEES, PATTERNS, exceptionOf } from './declared.ts';
import { Deployment } from './deployment.mjs';

const TIMEOUT_MS = 600_000;

/** `GUARANTEES=hung,filter` selects cases. */
const selected = process.env.GUARANTEES?.split(',') ?? Object.keys(GUARANTEES);

/**
 * Tests every guarantee for every pattern, apart from the declared exceptions. The cases use the real default times, so
 * they all run concurrently. `open` resolves with `createEngine`, `close`, and the `address` for other processes.
 */
export function describeGuarantees(engine, open) {
  const runs = selected.flatMap((guarantee) => runsOf(guarantee, engine));
  let server;
  beforeAll(async () => {
    server = await open();
    for (const run of runs) {
      run.deployment = new Deployment(server, run.name, run.patterns);
      await run.deployment.open();
      run.outcome = run.steps.run(run.deployment).finally(() => run.deployment.close());
      run.outcome.catch(() => {}); // Its tests report the error.
    }
  }, TIMEOUT_MS);
  afterAll(async () => {
    await Promise.allSettled(runs.map(({ outcome }) => outcome));
    await server?.close();
  }, TIMEOUT_MS);
  for (const run of runs) {
    const check = async (pattern) => run.steps.check(run.deployment, pattern, await run.outcome);
    describe(`${engine}: ${run.title}`, () => it.each(run.patterns)('%s', check, TIMEOUT_MS));
  }
}

function runsOf(guarantee, engine) {
  const steps = new Map(Object.entries(cases)).get(guarantee);
  const all = PATTERNS.filter((pattern) => exceptionOf(guarantee, engine, pattern) === undefined);
  return (steps.isSeparate ? all.map((pattern) => [pattern]) : [all])
    .filter((patterns) => patterns.length > 0)
    .map((patterns, index) => ({ name: `${guarantee}${index}`, title: GUARANTEES[guarantee], steps, patterns }));
}
