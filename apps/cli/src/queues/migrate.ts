import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { requireTopic } from '../records/require-topic.js';
import { channelsOf } from './channels.js';
import { findStored, holdsSchedules } from './stored.js';

export interface MigrateOptions {
  readonly to: 'leases' | 'partitions';
}

export async function migrate(session: Session, name: string, { to }: MigrateOptions): Promise<void> {
  if (holdsSchedules(name)) throw new CliError(`${name} is a schedule, and only queues can be migrated`);
  await requireTopic(session, name);
  const engine = await session.engine();
  const method = to === 'leases' ? 'migrateToLeases' : 'migrateToPartitions';
  const isStored = (await findStored(session, name)) !== undefined;
  if (isStored && to === 'partitions') {
    const advice = `define a queue with a new name and sharing: 'partitions'`;
    throw new CliError(`${name} is in the job store, whose workers always lease jobs; ${advice}`);
  }
  const outcome = isStored
    ? 'unchanged'
    : await engine.capabilities.admin?.[method]?.(await channelsOf(session, name), `${name}.workers`);
  if (outcome === undefined) throw new CliError(`the ${engine.name} engine cannot migrate a queue to ${to}`);
  const text =
    outcome === 'migrated'
      ? `migrated ${name} to ${to}; start its workers again`
      : `nothing to migrate: ${name} does not use ${to === 'leases' ? 'partitions' : 'leases'}`;
  session.print.result({ queue: name, to, outcome }, () => text);
}
