import { resolve } from 'node:path';
import { type BackupProgress, type BackupSummary, Backups } from '@trunkline/engine-embedded';
import { formatBytes } from '../core/bytes.js';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { openLocation } from './location.js';
import { progressPrinter } from './progress.js';
import { remoteSource } from './remote-source.js';

interface DryRun {
  readonly dryRun?: boolean;
}

interface Controls {
  readonly signal: AbortSignal;
  readonly onProgress: (progress: BackupProgress) => void;
}

export async function create(
  session: Session,
  location: string,
  { full = false, dryRun = false }: DryRun & { readonly full?: boolean },
): Promise<void> {
  const result = await withBackups(session, location, async (backups, controls) => {
    const { cluster } = await session.client();
    const source = remoteSource(cluster, { timeoutMs: session.timeoutMs, signal: session.signal });
    return backups.create({ backupSource: () => source }, { ...controls, full, dryRun });
  });
  const copied = formatBytes(result.copiedBytes);
  session.print.result({ ...result, dryRun }, () =>
    dryRun ? `would copy about ${copied} for ${describe(result)}` : `created ${describe(result)}; copied ${copied}`,
  );
}

export async function list(session: Session, location: string): Promise<void> {
  const found = await withBackups(session, location, (backups) => backups.list());
  session.print.result(found, () => ({
    head: ['id', 'time', 'partitions', 'size'],
    rows: found.map((backup) =>
      'error' in backup
        ? [backup.id, backup.error, undefined, undefined]
        : [backup.id, timeOf(backup), backup.partitions, formatBytes(backup.bytes)],
    ),
    empty: 'no backups',
  }));
}

export async function verify(session: Session, location: string, { id }: { readonly id?: number }): Promise<void> {
  const summary = await withBackups(session, location, (backups, controls) => backups.verify({ ...controls, id }));
  session.print.result(summary, () => `verified ${describe(summary)}`);
}

export async function restore(
  session: Session,
  location: string,
  options: DryRun & { readonly id?: number; readonly dataDir: string; readonly keepExpired?: boolean },
): Promise<void> {
  const { id, dryRun = false, keepExpired = false } = options;
  const dataDir = resolve(options.dataDir);
  const summary = await withBackups(session, location, (backups, controls) =>
    backups.restore({ ...controls, id, dataDir, dryRun, keepExpired }),
  );
  if (summary.expiredTopics.length > 0) session.print.note(describeExpired(summary.expiredTopics, keepExpired));
  const restored = `${describe(summary)} to ${dataDir}`;
  const next = `with all clients stopped, start the broker on it with node.id=${summary.nodeId} and no voters, then start the clients`;
  session.print.result({ ...summary, dataDir, dryRun }, () =>
    dryRun ? `would restore ${restored}; stop all clients before the restore` : `restored ${restored}; ${next}`,
  );
}

export async function prune(
  session: Session,
  location: string,
  { keep, olderThan: olderThanMs, dryRun = false }: DryRun & { readonly keep?: number; readonly olderThan?: number },
): Promise<void> {
  if ((keep ?? olderThanMs) === undefined) throw new UsageError('backup prune needs --keep or --older-than');
  const result = await withBackups(session, location, async (backups, controls) => {
    const plan = await backups.prune({ keep, olderThanMs, dryRun: true });
    if (dryRun) return plan;
    if (plan.deletedIds.length > 0) await session.confirm(`delete all backups before backup ${plan.keptIds[0]}`);
    return backups.prune({ ...controls, keep, olderThanMs });
  });
  const { deletedIds, deletedChunks, keptIds } = result;
  const counts = `backups: ${deletedIds.length}, chunks: ${deletedChunks}; the oldest kept is backup ${keptIds[0]}`;
  session.print.result({ ...result, dryRun }, () => `${dryRun ? 'would delete' : 'deleted'} ${counts}`);
}

async function withBackups<T>(
  session: Session,
  location: string,
  operation: (backups: Backups, controls: Controls) => Promise<T>,
): Promise<T> {
  const backups = new Backups(openLocation(location, session.host.env));
  const running = operation(backups, { signal: session.signal, onProgress: progressPrinter(session.print) });
  session.shutdown.addCleanup(async () => void (await running)); // After a signal, it still removes its lock.
  return running.catch((reason: unknown) => {
    const isExpected = reason instanceof Error && ['BackupError', 'ApiError'].includes(reason.name);
    throw isExpected ? new CliError(reason.message, { cause: reason }) : reason;
  });
}

function describe(backup: BackupSummary): string {
  return `backup ${backup.id} of ${timeOf(backup)} (${backup.partitions} partitions, ${formatBytes(backup.bytes)})`;
}

function describeExpired(topics: readonly string[], areKept: boolean): string {
  const found = `these topics have records at or past the end of their retention: ${topics.join(', ')}`;
  if (areKept) return `${found}. They get retention.ms=-1; set it again once the records have been read.`;
  const advice = 'To keep them, restore into an empty directory with --keep-expired.';
  return `warning: ${found}. The broker deletes such records minutes after its start, even unread ones. ${advice}`;
}

function timeOf({ timestampMs }: BackupSummary): string {
  return new Date(timestampMs).toISOString();
}
