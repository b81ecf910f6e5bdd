import { type BusEngine, type EngineQueue, TrunklineError } from '@trunkline/bus/engine';
import { type BullMqConnection, connectSource } from './connection.js';
import { ImportLock } from './import-lock.js';
import { ImportLog } from './import-log.js';
import { type ImportPlan, Importer } from './importer.js';
import { mapPriorities } from './priorities.js';
import { type BullMqImportReport, importReport } from './report.js';
import { BullMqSource } from './source.js';

interface CopyOptions {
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
  const { engine, plan, signal } = options;
  const client = await connectSource(options.from, options.timeoutMs);
  const lock = new ImportLock(engine, plan.queue);
  try {
    const source = new BullMqSource(client, options.fromPrefix, options.fromQueue);
    if (!(await source.exists())) return undefined;
    if (!plan.isDryRun) await lock.acquire(signal, options.onLockDenied);
    return await copy(source, lock, options);
  } finally {
    client.disconnect();
    await lock.release();
  }
}

async function copy(source: BullMqSource, lock: ImportLock, options: CopyOptions): Promise<BullMqImportReport> {
  const { engine, stored, signal, warn } = options;
  const { queue, levels, isAgain } = options.plan;
  const { jobs, left, isPaused } = await source.snapshot(Date.now());
  if (!isPaused) await checkWorkers(source, options);
  const log = new ImportLog(engine, queue, source.label);
  await log.load(signal);
  const fixed = new Map([...(isAgain ? [] : log.priorities), ...options.plan.priorities]);
  const priorities = mapPriorities(new Set(jobs.map(({ priority }) => priority)), levels, fixed);
  const plan = { ...options.plan, priorities };
  const importer = new Importer({ engine, stored, source, log, checkLock: () => lock.check() }, plan);
  await importer.run(jobs, signal);
  if (levels === 1 && priorities.size > 1 && importer.outcome.imported.length > 0)
    warn(`${queue} is not known to have priorities, so all jobs get one level, in the order of their priorities`);
  return importReport(plan, importer.outcome, left);
}

/** A job that a worker of BullMQ takes would run in both systems. */
async function checkWorkers(source: BullMqSource, { plan, warn }: CopyOptions): Promise<void> {
  const workers = await source.workers();
  if (workers === 0) return;
  const found = workers === undefined ? 'may have workers' : 'has connected workers';
  const problem = `${source.label} ${found}, which would run the jobs too; stop them, or pause the queue in BullMQ`;
  if (workers !== undefined && !plan.isDryRun) throw new TrunklineError('ENGINE_REFUSED', problem);
  warn(problem);
}
