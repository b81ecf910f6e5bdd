import * as fc from 'fast-check';
import {
  JOB_OPTIONS,
  type JobOptions,
  QUEUE_OPTIONS,
  type QueueOptions,
  WORKER_OPTIONS,
  type WorkerOptions,
  allowedJob,
  allowedQueue,
  allowedWorker,
  without,
} from './options.js';
import { STEPS, type Step, type StepName, type StepType } from './steps.js';

/** One queue, and what its sender and its operator do. It is plain JSON. */
export interface Program {
  readonly queue: QueueOptions;
  readonly worker: WorkerOptions;
  readonly steps: readonly Step[];
}

const STEP_TYPES = Object.entries(STEPS) as [StepName, StepType<unknown>][];

const step = fc.oneof(
  ...STEP_TYPES.map(([name, { weight, argument }]) => ({ weight, arbitrary: fc.tuple(fc.constant(name), argument) })),
) as fc.Arbitrary<Step>;

/**
 * Each program uses about half of the steps and job options. With all of them, nearly every job would be cancelled,
 * replaced or expired, and the checks would have to excuse it.
 */
function switchesFor<Name extends string>(names: readonly Name[]): fc.Arbitrary<Record<Name, boolean>> {
  return fc.record(Object.fromEntries(names.map((name) => [name, fc.boolean()]))) as fc.Arbitrary<
    Record<Name, boolean>
  >;
}

const programs: fc.Arbitrary<Program> = fc
  .record({
    steps: fc.array(step, { minLength: 30, maxLength: 120, size: 'max' }),
    usesStep: switchesFor(STEP_TYPES.map(([name]) => name)),
    omitsOption: switchesFor(Object.keys(JOB_OPTIONS)),
    queue: fc.record(QUEUE_OPTIONS) as fc.Arbitrary<QueueOptions>,
    worker: fc.record(WORKER_OPTIONS) as fc.Arbitrary<WorkerOptions>,
  })
  .map(({ steps, usesStep, omitsOption, queue, worker }) => {
    const used = steps.filter(([name]) => STEPS[name].isBasic === true || usesStep[name]);
    // Jobs that take no time reach no limit.
    return allowed({
      queue,
      worker,
      steps: mapJobs(used, (job) => without(job, { ...omitsOption, durationMs: false })),
    });
  });

export async function programOf(seed: number): Promise<Program> {
  const [program] = await fc.sample(fc.noBias(programs), { seed, numRuns: 1 });
  return program!;
}

/** Removes the steps and options that the manual does not allow together. */
export function allowed(program: Program): Program {
  const queue = allowedQueue(program.queue);
  const worker = allowedWorker(program.worker);
  const steps = program.steps.filter(([name]) => queue.tracked === true || STEPS[name].needsTracking !== true);
  return { queue, worker, steps: mapJobs(steps, (job) => allowedJob(job, queue, worker)) };
}

function mapJobs(steps: readonly Step[], change: (job: JobOptions) => JobOptions): Step[] {
  return steps.map((each) => (each[0] === 'enqueue' ? ['enqueue', each[1].map(change)] : each));
}

export function formatProgram({ queue, worker, steps }: Program): string {
  const lines = steps.map(([name, argument]) => `  ${name} ${JSON.stringify(argument) ?? ''}`);
  return [`queue ${JSON.stringify(queue)}`, `worker ${JSON.stringify(worker)}`, 'steps', ...lines].join('\n');
}
