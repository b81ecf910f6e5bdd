import { type Recurrence, type RecurrenceDefinition, type ScheduleStatus, cron, every } from '@trunkline/bus';
import { type ScheduleRecords, scheduleRecords } from '@trunkline/bus/internal';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { CliError, UsageError } from '../core/errors.js';
import { payloadText, shownVersion } from '../core/payload.js';
import type { Session } from '../core/session.js';
import { type TableView, formatFields, quoted } from '../core/table.js';
import { formatTime } from '../core/time.js';
import { runSchedule } from '../queues/run-schedule.js';
import { schedules as listForServices } from '../queues/schedules.js';
import { requireStored } from '../queues/stored.js';
import { type PayloadOptions, hasNewPayload, newPayload } from './new-payload.js';
import { type PageOptions, printPage } from './pages.js';
import { rawQueue } from './raw-queue.js';
import { isTracked } from './tracked.js';

const FEATURE = 'a stored schedule';

export interface EditOptions extends PayloadOptions {
  readonly cron?: string;
  readonly timeZone?: string;
  /** Milliseconds. */
  readonly every?: number;
}

export async function list(session: Session, queue: string | undefined, { limit, after }: PageOptions): Promise<void> {
  if (queue === undefined) return await listForServices(session);
  await requireStored(session, queue, FEATURE);
  const page = await (await session.bus()).schedules(rawQueue(queue)).list({ limit, after });
  const items = page.items.map(summaryOf);
  printPage(session, { ...page, items }, schedulesTable);
}

export async function show(session: Session, queue: string, id: string): Promise<void> {
  const { kind } = await requireSchedule(session, queue, id);
  const found = await requireSchedule(session, queue, id, kind);
  const { recurrence, nextRunAtMs, tenant, key, priority, retry, payloadError } = found;
  const stored = payloadError === undefined ? await (await recordsOf(session, queue)).get(id) : undefined;
  const payloadVersion = stored && shownVersion(stored.message.headers);
  const payload = found.payload && payloadText(found.payload);
  const schedule = { ...summaryOf(found), payloadError, payload, payloadVersion };
  session.print.result(schedule, () =>
    formatFields({
      id,
      recurrence,
      'next run': formatTime(nextRunAtMs),
      kind,
      tenant,
      key,
      priority,
      retry: retry && JSON.stringify(retry),
      headers: schedule.headers && JSON.stringify(schedule.headers),
      error: payloadError?.text,
      'payload version': payloadVersion,
      payload: payload ?? undefined,
    }),
  );
}

export async function edit(session: Session, queue: string, id: string, options: EditOptions): Promise<void> {
  if (!hasNewPayload(options) && (options.cron ?? options.timeZone ?? options.every) === undefined)
    throw new UsageError('pass --cron, --time-zone, --every, --payload or --payload-file');
  const records = await recordsOf(session, queue);
  const current = await records.get(id);
  if (current === undefined) throw unknownSchedule(queue, id);
  const recurrence = newRecurrence(current.recurrence, options);
  const payload = hasNewPayload(options) ? await newPayload(queue, current.message.headers, options) : undefined;
  const format = payload?.contentType === undefined ? undefined : { ...payload, contentType: payload.contentType };
  if (!(await records.edit(id, { recurrence, value: payload?.value, format }))) throw unknownSchedule(queue, id);
  await show(session, queue, id);
}

export async function runNow(
  session: Session,
  queue: string,
  id: string | undefined,
  { at }: { readonly at?: number },
): Promise<void> {
  if (id === undefined) return await runSchedule(session, queue, at);
  if (at !== undefined) throw new UsageError("--at needs a service's schedule; a stored schedule's job has no atMs");
  const records = await recordsOf(session, queue);
  const run = await records.runNow(id, { tracked: (await isTracked(session, queue)) === true });
  if (run === undefined) throw unknownSchedule(queue, id);
  const job = run.jobId === undefined ? '' : ` as job ${quoted(run.jobId)}`;
  session.print.result({ queue, id, ...run }, () => `enqueued a run of schedule ${quoted(id)}${job}`);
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
  if (schedule === undefined) throw unknownSchedule(queue, id);
  return schedule;
}

async function recordsOf(session: Session, queue: string): Promise<ScheduleRecords> {
  const stored = await requireStored(session, queue, FEATURE);
  return scheduleRecords({ engine: await session.engine(), clock: nodeClock, random: nodeRandom }, queue, stored);
}

function unknownSchedule(queue: string, id: string): CliError {
  return new CliError(`${queue} has no stored schedule ${quoted(id)}`);
}

/** Undefined if the options leave the times as they are. */
function newRecurrence(current: RecurrenceDefinition | undefined, options: EditOptions): Recurrence | undefined {
  if (options.every !== undefined) return every(options.every);
  if ((options.cron ?? options.timeZone) === undefined) return undefined;
  const stored = current !== undefined && 'expression' in current ? current : undefined;
  const expression = options.cron ?? stored?.expression;
  if (expression === undefined) throw new UsageError('an interval has no time zone; pass --cron too');
  return cron(expression, { timeZone: options.timeZone ?? stored?.timeZone ?? 'UTC' });
}

/** Omits the payload, and converts bytes to text. */
function summaryOf(schedule: ScheduleStatus): ScheduleStatus {
  const { payload: _payload, payloadError: _error, keyBytes: _keyBytes, headers, ...summary } = schedule;
  if (headers === undefined) return summary;
  const texts = Object.entries(headers).map(
    ([name, value]) => [name, typeof value === 'string' ? value : payloadText(value)!] as const,
  );
  return { ...summary, headers: Object.fromEntries(texts) };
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
