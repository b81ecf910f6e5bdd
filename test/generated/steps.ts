// The steps of a program. To add one, add a row, and a check to `promises` if it promises something.
import * as fc from 'fast-check';
import { erase } from './erasures.js';
import type { Execution } from './execution.js';
import * as options from './options.js';

export interface StepType<Argument> {
  /** Its frequency, relative to the other steps. */
  readonly weight: number;
  readonly argument: fc.Arbitrary<Argument>;
  /** Every program may use it. The others are turned off in half of the programs. */
  readonly isBasic?: boolean;
  readonly needsTracking?: boolean;
  /** Its result is recorded. If it rejects, the program fails. */
  run(execution: Execution, argument: Argument): unknown;
}

const step = <Argument>(type: StepType<Argument>): StepType<Argument> => type;

const none = fc.constant(undefined);
const job = fc.record(options.JOB_OPTIONS) as fc.Arbitrary<options.JobOptions>;
const workerSlot = fc.nat(2);
/** Selects a job by the number of later ones. */
const recentJob = fc.nat(12);
const tenant = fc.constantFrom(...options.TENANTS);

export const STEPS = {
  /** The jobs are enqueued in one tick. */
  enqueue: step({
    weight: 30,
    isBasic: true,
    argument: fc.oneof(
      { withCrossShrink: true },
      { weight: 6, arbitrary: fc.array(job, { minLength: 1, maxLength: 1 }) },
      { weight: 1, arbitrary: fc.array(job, { minLength: 1, maxLength: 12, size: 'max' }) },
    ),
    run: (execution, jobs) => Promise.all(jobs.map((each) => execution.enqueue(each))),
  }),
  sleep: step({
    weight: 18,
    isBasic: true,
    argument: fc.constantFrom(5, 20, 60, 150, 300),
    run: (execution, ms) => execution.sleep(ms),
  }),
  startWorker: step({ weight: 4, isBasic: true, argument: workerSlot, run: ({ workers }, at) => workers.start(at) }),
  stopWorker: step({ weight: 3, argument: workerSlot, run: ({ workers }, at) => workers.stop(at) }),
  /** The worker ends abruptly, and so may the one that replaces it. Its jobs are then suspects. */
  crashWorker: step({
    weight: 2,
    argument: fc.record({ slot: workerSlot, times: fc.constantFrom(1, 2, 2) }),
    run: ({ workers }, { slot, times }) => workers.crash(slot, times),
  }),
  pause: step({ weight: 1, argument: none, run: ({ group }) => group.pause() }),
  drain: step({ weight: 1, argument: none, run: ({ group }) => group.drain({ timeoutMs: 30_000 }) }),
  resume: step({ weight: 3, isBasic: true, argument: none, run: ({ group }) => group.resume() }),
  setLimits: step({
    weight: 2,
    argument: fc.oneof(
      fc.record({ concurrency: fc.option(options.concurrency) }),
      fc.record({ globalConcurrency: fc.option(options.globalConcurrency) }),
      fc.record({ rate: fc.option(options.rate) }),
      fc.record({ tenantConcurrency: fc.option(options.tenantConcurrency) }),
    ),
    run: ({ group }, limits) => group.setLimits(limits),
  }),
  pauseTenant: step({ weight: 2, argument: tenant, run: ({ bus, queue }, name) => bus.tenant(queue, name).pause() }),
  resumeTenant: step({ weight: 2, argument: tenant, run: ({ bus, queue }, name) => bus.tenant(queue, name).resume() }),
  cancel: step({ weight: 3, needsTracking: true, argument: recentJob, run: (it, age) => it.change(age, 'cancel') }),
  runNow: step({ weight: 2, needsTracking: true, argument: recentJob, run: (it, age) => it.change(age, 'runNow') }),
  retry: step({ weight: 3, needsTracking: true, argument: recentJob, run: (it, age) => it.change(age, 'retry') }),
  purge: step({ weight: 1, needsTracking: true, argument: none, run: ({ bus, queue }) => bus.jobs(queue).purge() }),
  erase: step({ weight: 2, needsTracking: true, argument: tenant, run: erase }),
  seal: step({
    weight: 1,
    needsTracking: true,
    argument: fc.constantFrom(...options.SETS),
    run: (execution, set) => execution.seal(set),
  }),
};

export type StepName = keyof typeof STEPS;
export type ArgumentOf<Name extends StepName> =
  (typeof STEPS)[Name] extends StepType<infer Argument> ? Argument : never;
export type Step = { [Name in StepName]: readonly [Name, ArgumentOf<Name>] }[StepName];
