import { JOB_LIMITS } from '@trunkline/bus/engine';
import type { ContractsOption } from '../contracts/payloads.js';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { requireTrackedStore } from '../jobs/tracked.js';
import { queueSettings } from '../queues/announced.js';
import { failure } from '../records/send-all.js';
import { connectSource } from './connection.js';
import { ImportLog } from './import-log.js';
import { Importer } from './importer.js';
import { type PriorityMap, mapPriorities } from './priorities.js';
import { formatReport, importReport } from './report.js';
import { BullMqSource } from './source.js';

export interface ImportOptions extends ContractsOption {
  readonly from?: string;
  readonly fromQueue?: string;
  readonly fromPrefix: string;
  readonly idPrefix?: string;
  readonly kinds: boolean;
  readonly priority?: PriorityMap;
  readonly again?: boolean;
  readonly dryRun?: boolean;
}

export async function importBullMq(session: Session, queue: string, options: ImportOptions): Promise<void> {
  const { print, signal } = session;
  const { from = session.host.env['TRUNKLINE_BULLMQ_URL'], dryRun: isDryRun = false, again: isAgain = false } = options;
  if (from === undefined) throw new UsageError("pass the address of BullMQ's Redis as --from or TRUNKLINE_BULLMQ_URL");
  const stored = await requireTrackedStore(session, queue, 'import-bullmq');
  const source = new BullMqSource(await connectSource(session, from), options.fromPrefix, options.fromQueue ?? queue);
  if (!isDryRun) await session.confirm(`copy the waiting and delayed jobs of ${source.label} into ${queue}`);
  const { jobs, left, isPaused } = await source.snapshot(Date.now());
  if (!isPaused) await checkWorkers(session, source, isDryRun);

  const engine = await session.engine();
  const log = new ImportLog(engine, queue, source.label);
  await log.load(signal);
  const levels = await levelsOf(session, queue, options);
  const fixed = new Map([...(isAgain ? [] : log.priorities), ...(options.priority ?? [])]);
  const priorities = mapPriorities(new Set(jobs.map(({ priority }) => priority)), levels, fixed);
  if (levels === 1 && priorities.size > 1)
    print.note(`${queue} is not known to have priorities, so all jobs get one level, in the order of their priorities`);

  const plan = {
    queue,
    idPrefix: options.idPrefix ?? '',
    hasKinds: options.kinds,
    levels,
    priorities,
    isDryRun,
    isAgain,
  };
  const importer = new Importer({ engine, stored, source, log }, plan);
  await importer.run(jobs, signal).catch((reason: unknown) => {
    throw isDryRun ? reason : failure(reason, 'The import is incomplete. Repeat the command to continue it.');
  });
  const report = importReport(plan, importer.outcome, left);
  print.result(report, () => formatReport(report));
  const { length } = report.rejected;
  if (length > 0)
    throw new CliError(`${length} ${length === 1 ? 'job' : 'jobs'} of ${source.label} cannot be imported`);
}

/** A job that a worker of BullMQ takes would run in both systems. */
async function checkWorkers(session: Session, source: BullMqSource, isDryRun: boolean): Promise<void> {
  const workers = await source.workers();
  if (workers === 0) return;
  const found = workers === undefined ? 'may have workers' : 'has connected workers';
  const problem = `${source.label} ${found}, which would run the jobs too; stop them, or pause the queue in BullMQ`;
  if (workers !== undefined && !isDryRun) throw new CliError(problem);
  session.print.note(`warning: ${problem}`);
}

async function levelsOf(session: Session, queue: string, options: ImportOptions): Promise<number> {
  const given = [...(options.priority?.values() ?? [])];
  const known = (await queueSettings(session, queue, options))?.levels;
  const levels = known ?? (given.length > 0 ? JOB_LIMITS.priorityLevels : 1);
  if (given.every((level) => level <= levels)) return levels;
  throw new UsageError(levels === 1 ? `${queue} has no priorities` : `${queue} has the priorities 1 to ${levels}`);
}
