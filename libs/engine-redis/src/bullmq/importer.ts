import {
  type BusEngine,
  type EngineQueue,
  TrunklineError,
  type JobFields,
  jobNameProblem,
} from '@trunkline/bus/engine';
import type { ImportLog } from './import-log.js';
import { importedRecord } from './job-record.js';
import type { PriorityMap } from './priorities.js';
import type { BullMqSource, SourceJob } from './source.js';

const BATCH_JOBS_MAX = 200;
/** A larger job is sent alone, so that its rejection affects no other. */
const BATCH_BYTES_MAX = 262_144;
/** The store ignores a due time of more than 15 digits. */
const DUE_AT_MS_LIMIT = 1e15;
const ID_TAKEN = 'the queue has another job with this id; set an id prefix';

export interface ImportPlan {
  readonly queue: string;
  readonly idPrefix: string;
  readonly hasKinds: boolean;
  readonly levels: number;
  readonly priorities: PriorityMap;
  readonly isDryRun: boolean;
  /** Disregards what the log says about earlier imports. */
  readonly isAgain: boolean;
}

export interface ImportOutcome {
  readonly imported: SourceJob[];
  alreadyImported: number;
  readonly rejected: { readonly id: string; readonly reason: string }[];
}

interface ImporterDependencies {
  readonly engine: BusEngine;
  readonly stored: EngineQueue;
  readonly source: BullMqSource;
  readonly log: ImportLog;
  /** Rejects if another import may have taken over, or a worker of BullMQ could take the jobs. */
  readonly checkExclusive: () => Promise<void>;
}

/**
 * Copies jobs in order, one batch at a time. A batch is logged after it is stored, so an interruption loses nothing, and
 * the next run recognizes the jobs of an unlogged batch in the queue.
 */
export class Importer {
  readonly outcome: ImportOutcome = { imported: [], alreadyImported: 0, rejected: [] };

  constructor(
    private readonly deps: ImporterDependencies,
    private readonly plan: ImportPlan,
  ) {}

  async run(jobs: readonly SourceJob[], signal: AbortSignal): Promise<void> {
    const { log } = this.deps;
    const fresh = this.plan.isAgain ? jobs : jobs.filter((job) => !log.has(job));
    this.outcome.alreadyImported = jobs.length - fresh.length;
    const valid = fresh.filter((job) => this.#isValid(job));
    if (valid.length > 0 && !this.plan.isDryRun) await log.create();
    for (const batch of batchesOf(valid)) {
      signal.throwIfAborted();
      const { missing, present } = await this.#classify(batch);
      const added = this.plan.isDryRun ? missing : await this.#send(missing);
      this.outcome.imported.push(...added);
      this.outcome.alreadyImported += present.length;
      if (!this.plan.isDryRun) await log.add([...present, ...added], this.plan.priorities);
    }
  }

  #fieldsOf({ id, name, priority, dueAtMs }: SourceJob): JobFields & { readonly id: string } {
    const { idPrefix, hasKinds, levels, priorities } = this.plan;
    const level = priorities.get(priority)!;
    const kind = hasKinds && name !== '' ? name : undefined;
    return { id: idPrefix + id, kind, priority: level < levels ? level : undefined, dueAtMs };
  }

  #isValid(job: SourceJob): boolean {
    const isTooLate = (job.dueAtMs ?? 0) >= DUE_AT_MS_LIMIT;
    const problem = isTooLate ? 'its due time is out of range' : jobNameProblem(this.#fieldsOf(job));
    if (problem !== undefined) this.#reject(job, problem);
    return problem === undefined;
  }

  /** Finds the jobs that the queue has already, and rejects those that the store would skip because of another job. */
  async #classify(jobs: readonly SourceJob[]): Promise<Record<'missing' | 'present', SourceJob[]>> {
    const { stored, log } = this.deps;
    const holders = await Promise.all(jobs.map((job) => stored.lookup(this.#fieldsOf(job).id)));
    const result = { missing: [] as SourceJob[], present: [] as SourceJob[] };
    for (const [at, job] of jobs.entries()) {
      const holder = holders[at];
      if (holder === undefined || (holder.finishedAtMs > 0 && holder.enqueuedAtMs < job.createdAtMs))
        result.missing.push(job);
      else if (holder.enqueuedAtMs === job.createdAtMs && (log.has(job) || !log.hasTwin(job))) result.present.push(job);
      else this.#reject(job, ID_TAKEN);
    }
    return result;
  }

  /** Resolves with the jobs that the queue has afterwards. */
  async #send(jobs: readonly SourceJob[]): Promise<SourceJob[]> {
    const { engine, source } = this.deps;
    const data = await source.data(jobs);
    const sent = new Set<SourceJob>();
    const doubtful: SourceJob[] = [];
    const records = jobs.flatMap((job, at) => {
      if (!data[at]) return [];
      sent.add(job);
      const onAdmission = (admission: string): void => void (admission === 'added' || doubtful.push(job));
      return [{ ...importedRecord(this.plan.queue, job, this.#fieldsOf(job), data[at]), onAdmission }];
    });
    await this.deps.checkExclusive();
    try {
      if (records.length > 0) await engine.publish(records);
    } catch (reason) {
      if (jobs.length > 1 || !isTooLarge(reason)) throw reason;
      this.#reject(jobs[0]!, `its data has ${jobs[0]!.dataBytes} bytes, which exceeds the limit for a message`);
      return [];
    }
    // Another sender may have taken an id since the lookup.
    const { missing, present } = await this.#classify(doubtful);
    for (const job of missing) this.#reject(job, 'the queue did not confirm it; repeat the import');
    return [...sent].filter((job) => !doubtful.includes(job) || present.includes(job));
  }

  #reject({ id }: SourceJob, reason: string): void {
    this.outcome.rejected.push({ id, reason });
  }
}

function isTooLarge(reason: unknown): boolean {
  return reason instanceof TrunklineError && reason.code === 'MESSAGE_TOO_LARGE';
}

function* batchesOf(jobs: readonly SourceJob[]): Generator<SourceJob[], void, undefined> {
  let batch: SourceJob[] = [];
  let bytes = 0;
  for (const job of jobs) {
    if (batch.length === BATCH_JOBS_MAX || (batch.length > 0 && bytes + job.dataBytes > BATCH_BYTES_MAX)) {
      yield batch;
      [batch, bytes] = [[], 0];
    }
    batch.push(job);
    bytes += job.dataBytes;
  }
  if (batch.length > 0) yield batch;
}
