import { type BusEngine, type EngineQueue, TrunklineError } from '@trunkline/bus/engine';
import { isFirstTime } from '@trunkline/kernel';
import { type BullMqConnection, connectSource } from './connection.js';
import { ImportLock } from './import-lock.js';
import { ImportLog } from './import-log.js';
import { type ImportPlan, Importer } from './importer.js';
import { mapPriorities } from './priorities.js';
import { type BullMqImportReport, importReport } from './report.js';
import { BullMqSource } from './source.js';

export interface CopyOptions {
  readonly engine: BusEngine;
  readonly stored: EngineQueue;
  readonly from: BullMqConnection;
  readonly fromQueue: string;
  readonly fromPrefix: string;
  /** Its `priorities` are only those that the user has chosen. */
  readonly plan: ImportPlan;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
  /** Lets the import run if the login may not take its lock. Default: the import fails. */
  readonly onLockDenied?: (problem: string) => void;
}

/** The import that `importBullMq` and the CLI share. Resolves with undefined if BullMQ has no such queue. */
export async function copyBullMqQueue(options: CopyOptions): Promise<BullMqImportReport | undefined> {
  const client = await connectSource(options.from, options.timeoutMs, options.signal);
  const source = new BullMqSource(client, options.fromPrefix, options.fromQueue);
  const checkWorkers = async (): Promise<void> => {
    const workers = await source.workers();
    if (workers === 0) return;
    const problem = workersProblem(source, workers === undefined ? 'may have workers' : 'has connected workers');
    if (workers !== undefined && !options.plan.isDryRun) throw new TrunklineError('ENGINE_REFUSED', problem);
    if (isFirstTime(source)) options.warn(problem);
  };
  try {
    return await copyFrom(source, options, checkWorkers);
  } finally {
    client.disconnect();
  }
}

export function workersProblem({ label }: BullMqSource, found: string): string {
  return `${label} ${found}, which would run the jobs too; stop them, or pause the queue in BullMQ`;
}

/** One import over an open connection. `checkWorkers` runs before the jobs are listed, and before each batch. */
export async function copyFrom(
  source: BullMqSource,
  options: CopyOptions,
  checkWorkers: () => Promise<void>,
): Promise<BullMqImportReport | undefined> {
  const { engine, plan, signal } = options;
  if (!(await source.exists())) return undefined;
  const lock = new ImportLock(engine, plan.queue);
  try {
    if (!plan.isDryRun) await lock.acquire(signal, options.onLockDenied);
    await checkWorkers();
    return await copy(source, options, () => checkWorkers().then(() => lock.check()));
  } finally {
    await lock.release();
  }
}

async function copy(
  source: BullMqSource,
  options: CopyOptions,
  checkExclusive: () => Promise<void>,
): Promise<BullMqImportReport> {
  const { engine, stored, signal, warn } = options;
  const { queue, levels, isAgain } = options.plan;
  const log = new ImportLog(engine, queue, source.label);
  // It is read before the jobs, so that a change during the import outdates the checkpoint.
  const version = await checkpointVersion(source, options.plan);
  const known = version === undefined ? undefined : await log.findCheckpoint(version, signal);
  if (known !== undefined) {
    const outcome = { imported: [], alreadyImported: known.jobs, rejected: [] };
    return importReport({ ...options.plan, priorities: new Map(known.priorities) }, outcome, known.left);
  }
  const { jobs, left, unreadPriorities } = await source.snapshot(Date.now());
  await log.load(signal);
  const fixed = new Map([...(isAgain ? [] : log.priorities), ...options.plan.priorities]);
  const priorities = mapPriorities(new Set(jobs.map(({ priority }) => priority)), levels, fixed);
  const plan = { ...options.plan, priorities };
  const importer = new Importer({ engine, stored, source, log, checkExclusive }, plan);
  await importer.run(jobs, signal);
  const { outcome } = importer;
  if (levels === 1 && priorities.size > 1 && outcome.imported.length > 0)
    warn(`${queue} is not known to have priorities, so all jobs get one level, in the order of their priorities`);
  if (unreadPriorities > 0 && outcome.imported.length > 0)
    warn(
      `${source.label} has ${unreadPriorities} waiting jobs with a priority of Bull; they keep their order, but not their priority`,
    );
  for (const { id } of outcome.imported.filter(({ hasSuccessor }) => hasSuccessor))
    warn(
      `job ${JSON.stringify(id)} of ${source.label} has a successor from keepLastIfActive, which is not imported; enqueue it again`,
    );
  if (version !== undefined && outcome.rejected.length === 0) {
    await log
      .saveCheckpoint({ version, jobs: jobs.length, left, priorities: [...priorities] })
      .catch((reason: unknown) => warn(`the next import will read all jobs again: ${String(reason)}`));
  }
  return importReport(plan, outcome, left);
}

/** Covers everything that a report depends on. Undefined if the import must read all jobs. */
async function checkpointVersion(source: BullMqSource, plan: ImportPlan): Promise<string | undefined> {
  if (plan.isDryRun || plan.isAgain) return undefined;
  // An ACL may allow only the commands that read jobs.
  const version = await source.version().catch(() => undefined);
  return version && JSON.stringify([version, plan.levels, ...plan.priorities]);
}
