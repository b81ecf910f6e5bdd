import type { ScheduleStatus } from '@trunkline/bus';
import { CliError } from '../core/errors.js';
import { payloadText } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { type TableView, formatFields, quoted } from '../core/table.js';
import { formatTime } from '../core/time.js';
import { schedules as listForServices } from '../queues/schedules.js';
import { requireStored } from '../queues/stored.js';
import { type PageOptions, printPage } from './pages.js';
import { rawQueue } from './raw-queue.js';

const FEATURE = 'a stored schedule';

export async function list(session: Session, queue: string | undefined, { limit, after }: PageOptions): Promise<void> {
  if (queue === undefined) return await listForServices(session);
  await requireStored(session, queue, FEATURE);
  const page = await (await session.bus()).schedules(rawQueue(queue)).list({ limit, after });
  const items = page.items.map(({ payload: _payload, payloadError: _error, ...schedule }) => schedule);
  printPage(session, { ...page, items }, schedulesTable);
}

export async function show(session: Session, queue: string, id: string): Promise<void> {
  const { kind } = await requireSchedule(session, queue, id);
  const { payload, ...found } = await requireSchedule(session, queue, id, kind);
  const schedule = { ...found, payload: payload && payloadText(payload) };
  const { recurrence, nextRunAtMs, tenant, key, payloadError } = schedule;
  const fields = { id, recurrence, 'next run': formatTime(nextRunAtMs), kind, tenant, key, error: payloadError?.text };
  session.print.result(schedule, () => formatFields({ ...fields, payload: schedule.payload ?? undefined }));
}

export async function remove(session: Session, queue: string, id: string): Promise<void> {
  await requireSchedule(session, queue, id);
  await session.confirm(`delete schedule ${quoted(id)} of ${queue}`);
  await (await session.bus()).schedules(rawQueue(queue)).delete(id);
  session.print.note(`deleted schedule ${quoted(id)}`);
}

/** It has a payload only if `kind` is that of its jobs. */
async function requireSchedule(
  session: Session,
  queue: string,
  id: string,
  kind?: string,
): Promise<ScheduleStatus<Uint8Array>> {
  await requireStored(session, queue, FEATURE);
  const schedule = await (await session.bus()).schedules(rawQueue(queue, kind)).get(id);
  if (schedule === undefined) throw new CliError(`${queue} has no stored schedule ${quoted(id)}`);
  return schedule;
}

function schedulesTable(schedules: readonly ScheduleStatus[]): TableView {
  return {
    head: ['id', 'recurrence', 'next run', 'kind', 'tenant'],
    rows: schedules.map(({ id, recurrence, nextRunAtMs, kind, tenant }) => [
      id,
      recurrence,
      formatTime(nextRunAtMs),
      kind,
      tenant,
    ]),
    empty: 'no stored schedules',
  };
}
