import { JOB_LIMITS } from '@trunkline/bus/engine';
import { copyBullMqQueue } from '@trunkline/engine-redis';
import type { ContractsOption } from '../contracts/payloads.js';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { requireTrackedStore } from '../jobs/tracked.js';
import { queueSettings } from '../queues/announced.js';
import { failure } from '../records/send-all.js';
import { isRedis, redisOptions } from '../redis/target.js';
import { formatReport } from './report.js';

export interface ImportOptions extends ContractsOption {
  readonly from?: string;
  readonly fromQueue?: string;
  readonly fromPrefix: string;
  readonly idPrefix?: string;
  readonly kinds: boolean;
  readonly priority?: ReadonlyMap<number, number>;
  readonly again?: boolean;
  readonly dryRun?: boolean;
}

export async function importBullMq(session: Session, queue: string, options: ImportOptions): Promise<void> {
  const { print, signal } = session;
  const { from = session.host.env['TRUNKLINE_BULLMQ_URL'], dryRun: isDryRun = false, again: isAgain = false } = options;
  if (from === undefined) throw new UsageError("pass the address of BullMQ's Redis as --from or TRUNKLINE_BULLMQ_URL");
  const target = { brokers: from.split(',').map((address) => address.trim()), chosenBy: '--from' };
  if (!isRedis(target)) throw new UsageError('--from must be redis://host:port or rediss://host:port');
  const stored = await requireTrackedStore(session, queue, 'import-bullmq');
  const { fromQueue = queue, fromPrefix, idPrefix = '', kinds: hasKinds, priority: priorities = new Map() } = options;
  const label = `${fromPrefix}:${fromQueue}`;
  const levels = await levelsOf(session, queue, options);
  if (!isDryRun) await session.confirm(`copy the waiting and delayed jobs of ${label} into ${queue}`);
  const report = await copyBullMqQueue({
    engine: await session.engine(),
    stored,
    from: redisOptions(target),
    fromQueue,
    fromPrefix,
    plan: { queue, idPrefix, hasKinds, levels, priorities, isDryRun, isAgain },
    timeoutMs: session.timeoutMs,
    signal,
    warn: (text) => print.note(`warning: ${text}`),
    onLockDenied: (problem) => print.note(`warning: ${problem}; run only one import into ${queue} at a time`),
  }).catch((reason: unknown) => {
    throw isDryRun ? reason : failure(reason, 'The import is incomplete. Repeat the command to continue it.');
  });
  if (report === undefined)
    throw new CliError(`there is no BullMQ queue ${label}; check --from, --from-queue and --from-prefix`);
  print.result(report, () => formatReport(report));
  const { length } = report.rejected;
  if (length > 0) throw new CliError(`${length} ${length === 1 ? 'job' : 'jobs'} of ${label} cannot be imported`);
}

async function levelsOf(session: Session, queue: string, options: ImportOptions): Promise<number> {
  const given = [...(options.priority?.values() ?? [])];
  const known = (await queueSettings(session, queue, options))?.levels;
  const levels = known ?? (given.length > 0 ? JOB_LIMITS.priorityLevels : 1);
  if (given.every((level) => level <= levels)) return levels;
  throw new UsageError(levels === 1 ? `${queue} has no priorities` : `${queue} has the priorities 1 to ${levels}`);
}
