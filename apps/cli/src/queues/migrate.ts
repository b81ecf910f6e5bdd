import type { EngineQueue } from '@trunkline/bus/engine';
import { busInternals, unfinishedJobs } from '@trunkline/bus/internal';
import { workersGroup } from '@trunkline/kernel';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { requireTopic } from '../records/require-topic.js';
import { channelsOf } from './channels.js';
import { findStored, holdsSchedules } from './stored.js';

const OBSTACLES = {
  workers: 'it has workers; stop them',
  jobs: 'it has unfinished jobs, stored schedules or sealed sets; let its workers finish the jobs, delete the rest',
};

interface MigrateOptions {
  readonly to: 'job-store' | 'partitions';
}

export function migrate(session: Session, name: string, { to }: MigrateOptions): Promise<void> {
  return to === 'job-store' ? toJobStore(session, name) : toPartitions(session, name);
}

async function toJobStore(session: Session, name: string): Promise<void> {
  await requireTopic(session, name);
  const outcome = await busInternals(await session.bus()).migrateToJobStore(name);
  const text =
    outcome === 'migrated'
      ? `migrated ${name} to the job store; start its workers and senders again`
      : `nothing to migrate: ${name} is in the job store`;
  session.print.result({ queue: name, to: 'job-store', outcome }, () => text);
}

async function toPartitions(session: Session, name: string): Promise<void> {
  if (holdsSchedules(name)) throw new CliError(`${name} is a schedule, and only queues can be migrated to partitions`);
  await requireTopic(session, name);
  const { admin } = (await session.engine()).capabilities;
  const stored = await findStored(session, name);
  const channels = await channelsOf(session, name);
  // An interrupted migration can leave a queue that only looks plain.
  await leaveJobStore(session, name, stored);
  const ofLog = await admin.migrateToPartitions?.(channels, workersGroup(name));
  const outcome = stored === undefined ? (ofLog ?? 'unchanged') : 'migrated';
  const text =
    outcome === 'migrated'
      ? `migrated ${name} to partitions; start its workers again`
      : `nothing to migrate: ${name} is not in the job store or a share group`;
  session.print.result({ queue: name, to: 'partitions', outcome }, () => text);
}

async function leaveJobStore(session: Session, name: string, stored: EngineQueue | undefined): Promise<void> {
  const stats = await stored?.stats();
  if (stats !== undefined) {
    const { completed, failed, cancelled, delayed } = stats.counts;
    if (stats.workers > 0) throw blocked(name, 'workers');
    if (unfinishedJobs(stats) + delayed > 0) throw blocked(name, 'jobs');
    const finished = completed + failed + cancelled;
    if (finished > 0) await session.confirm(`discard the states and results of ${finished} finished job(s) of ${name}`);
  }
  const obstacle = await (await session.engine()).capabilities.jobs?.disownDrained?.(name);
  if (obstacle !== undefined) throw blocked(name, obstacle);
}

function blocked(name: string, obstacle: keyof typeof OBSTACLES): CliError {
  return new CliError(`${name} is in the job store, and ${OBSTACLES[obstacle]}, then try again`);
}
