import { JOB_STATES, type JobSet, type JobSetStatus } from '@trunkline/bus';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { type TableView, quoted } from '../core/table.js';
import { requireStored } from '../queues/stored.js';
import { printCancelled } from './jobs.js';
import { type PageOptions, printPage } from './pages.js';
import { rawQueue } from './raw-queue.js';

export async function list(session: Session, queue: string, { limit, after }: PageOptions): Promise<void> {
  await requireStored(session, queue, 'a set');
  printPage(session, await (await session.bus()).jobs(rawQueue(queue)).sets({ limit, after }), setsTable);
}

export async function show(session: Session, queue: string, name: string): Promise<void> {
  const { status } = await requireSet(session, queue, name);
  session.print.result(status, () => setsTable([status]));
}

export async function cancel(session: Session, queue: string, name: string): Promise<void> {
  const { set } = await requireSet(session, queue, name);
  await session.confirm(`cancel the unfinished and future members of set ${quoted(name)} in ${queue}`);
  printCancelled(session, queue, await set.cancel());
}

/** Cancelling a mistyped name would create that set. */
async function requireSet(
  session: Session,
  queue: string,
  name: string,
): Promise<{ set: JobSet; status: JobSetStatus }> {
  await requireStored(session, queue, 'a set');
  const set = (await session.bus()).jobSet(rawQueue(queue), name);
  const status = await set.status();
  if (status === undefined) throw new CliError(`${queue} has no set ${quoted(name)}`);
  return { set, status };
}

function setsTable(sets: readonly JobSetStatus[]): TableView {
  return {
    head: ['set', 'state', ...JOB_STATES],
    rows: sets.map(({ name, state, isCancelled, counts }) => [
      name,
      isCancelled ? `${state}, cancelled` : state,
      ...JOB_STATES.map((each) => counts[each]),
    ]),
    empty: 'no sets',
  };
}
