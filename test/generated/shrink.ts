// The shrinker of fast-check works on the generator's choices. Most of those are removed from the program, so it would
// spend its time on changes without an effect.
import { without } from './options.js';
import { type Program, allowed } from './program.js';

/** Removes steps, jobs and options for at most `timeoutMs`, as long as the program still fails. */
export async function shrink(
  first: Program,
  timeoutMs: number,
  stillFails: (program: Program) => Promise<boolean>,
): Promise<Program> {
  const untilMs = performance.now() + timeoutMs;
  let smallest = first;
  let candidates = smallerPrograms(smallest);
  // After a success it continues at the same index, because the earlier removals have just been tried.
  for (let index = 0, misses = 0; misses < candidates.length && performance.now() < untilMs;) {
    const candidate = allowed(candidates[index % candidates.length]!);
    if (await stillFails(candidate)) [smallest, candidates, misses] = [candidate, smallerPrograms(candidate), 0];
    else [index, misses] = [(index + 1) % candidates.length, misses + 1];
  }
  return smallest;
}

function smallerPrograms(program: Program): Program[] {
  const { queue, worker, steps } = program;
  const withSmallerJobs = steps.flatMap(([name, jobs], at) => {
    if (name !== 'enqueue') return [];
    const simpler = jobs.flatMap((job, index) => withoutEachOption(job).map((each) => jobs.with(index, each)));
    return [...withoutEachPart(jobs), ...simpler].map((each) => steps.with(at, ['enqueue', each]));
  });
  return [
    ...[...withoutEachPart(steps), ...withSmallerJobs].map((each) => ({ ...program, steps: each })),
    ...withoutEachOption(worker).map((each) => ({ ...program, worker: each })),
    ...withoutEachOption(queue).map((each) => ({ ...program, queue: each })),
  ];
}

/** Removes each half, then each quarter, and so on down to single items. */
export function withoutEachPart<T>(items: readonly T[]): T[][] {
  const results: T[][] = [];
  for (let size = items.length >> 1; size > 0; size >>= 1)
    for (let at = 0; at < items.length; at += size) results.push(items.toSpliced(at, size));
  return results;
}

function withoutEachOption<T extends object>(options: T): T[] {
  return Object.keys(options).map((name) => without(options, { [name]: true } as Record<keyof T, boolean>));
}
