import { TrunklineError } from '@trunkline/bus';
import { type EngineQueue, jobOptionsOf } from '@trunkline/bus/engine';
import { SCHEDULE_PREFIX, carriedJob, scheduleRecords, storedRecurrence } from '@trunkline/bus/internal';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import { sum } from '../inventory/figures.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { EditResult, NamedPage, StoredScheduleView } from './api-types.js';
import { PayloadEditor } from './payload-editor.js';

const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };

/** The schedules that `bus.schedules` has stored in one queue. */
export class StoredSchedules {
  constructor(
    private readonly context: Pick<ConsoleContext, 'engine' | 'clock'>,
    private readonly decoder: PayloadDecoder,
    private readonly queue: string,
    private readonly stored: EngineQueue,
  ) {}

  async list(limit: number, after: string | undefined): Promise<NamedPage<StoredScheduleView>> {
    const query = { order: 'id', prefix: SCHEDULE_PREFIX, limit, after: after && SCHEDULE_PREFIX + after } as const;
    const { jobs, hasMore } = await this.stored.list(query);
    const found = await Promise.all(jobs.map(({ id = '' }) => this.#find(id.slice(SCHEDULE_PREFIX.length), false)));
    return { items: found.filter((each) => each !== undefined), hasMore };
  }

  async get(id: string, withDraft: boolean): Promise<StoredScheduleView> {
    const found = (await this.#find(id, true)) ?? this.#unknown(id);
    return withDraft ? { ...found, draft: (await this.#editor(id)).draft() } : found;
  }

  /** Whatever is undefined stays as it is. */
  async edit(id: string, recurrence: string | undefined, payload: string | undefined): Promise<EditResult> {
    if ((recurrence ?? payload) === undefined) throw new HttpError(400, 'recurrence or payload is required.');
    const encoded = payload === undefined ? undefined : await (await this.#editor(id)).encode(payload);
    const changes = { recurrence: recurrence && inMilliseconds(recurrence.trim()), value: encoded?.bytes };
    if (!(await this.#records().edit(id, changes).catch(explainRecurrence))) this.#unknown(id);
    return { notes: encoded?.notes ?? [] };
  }

  async run(id: string, tracked: boolean): Promise<{ readonly jobId?: string | undefined }> {
    return (await this.#records().runNow(id, { tracked })) ?? this.#unknown(id);
  }

  async delete(id: string): Promise<void> {
    if (!(await this.stored.change(SCHEDULE_PREFIX + id, 'cancel'))) this.#unknown(id);
  }

  async #find(name: string, withPayload: boolean): Promise<StoredScheduleView | undefined> {
    const job = await this.stored.lookup(SCHEDULE_PREFIX + name, { withRecord: true });
    if (job?.record === undefined) return undefined;
    const common = { name, nextRunAtMs: job.dueAtMs };
    try {
      const { message, recurrence } = carriedJob(job.record);
      const { kind, tenant } = jobOptionsOf(message.headers);
      const payload = withPayload ? this.decoder.payload(message, this.decoder.codecOf(message)) : undefined;
      return { ...common, recurrence: storedRecurrence(recurrence).text, kind, tenant, payload };
    } catch {
      return common; // A damaged schedule is listed, so that it can be deleted.
    }
  }

  async #editor(id: string): Promise<PayloadEditor> {
    const job = await this.stored.lookup(SCHEDULE_PREFIX + id, { withRecord: true });
    return new PayloadEditor(this.decoder, carriedJob(job?.record ?? this.#unknown(id)).message);
  }

  #records(): ReturnType<typeof scheduleRecords> {
    const { engine, clock } = this.context;
    return scheduleRecords({ engine, clock, random: nodeRandom }, this.queue, this.stored);
  }

  #unknown(id: string): never {
    throw new HttpError(404, `${this.queue} has no stored schedule ${id}.`);
  }
}

/** Rewords the errors of `every()` and `cron()`, which address a programmer and may quote the parser of cron fields. */
function explainRecurrence(reason: unknown): never {
  const detail = reason instanceof TrunklineError ? reason.detail : '';
  if (/^(every\(\)|an interval) /.test(detail))
    throw new HttpError(400, 'Write an interval from 1 second to 365 days, such as “every 2h” or “every 1m 30s”.');
  const [, problem] = /^cron\(.*?"\): (.*)/s.exec(detail) ?? [];
  if (problem === undefined) throw reason;
  const syntax = 'write five or six cron fields and optionally an IANA time zone, such as “0 3 * * * Europe/Berlin”';
  throw new HttpError(400, `The recurrence is invalid: ${problem.includes('five or six fields') ? syntax : problem}.`);
}

/** The page writes an interval as `every 1m 30s`, and the bus reads only `every 90000 ms`. Other text is unchanged. */
function inMilliseconds(recurrence: string): string {
  if (!/^every( \d+(\.\d+)? ?(ms|s|m|h|d))+$/.test(recurrence)) return recurrence;
  const parts = [...recurrence.matchAll(/([\d.]+) ?([a-z]+)/g)];
  return `every ${Math.round(sum(parts.map(([, count, unit]) => Number(count) * UNITS_MS[unit!]!)))} ms`;
}
