import { SCHEDULE_PREFIX, type StoredQueue, carriedJob, jobOptionsOf, storedRecurrence } from '@trunkline/bus/engine';
import { HttpError } from '../core/route.js';
import type { PayloadDecoder } from '../payloads/decoder.js';
import type { NamedPage, StoredScheduleView } from './api-types.js';

/** The schedules that `bus.schedules` has stored in one queue. */
export class StoredSchedules {
  constructor(
    private readonly decoder: PayloadDecoder,
    private readonly queue: string,
    private readonly stored: StoredQueue,
  ) {}

  async list(limit: number, after: string | undefined): Promise<NamedPage<StoredScheduleView>> {
    const query = { order: 'id', prefix: SCHEDULE_PREFIX, limit, after: after && SCHEDULE_PREFIX + after } as const;
    const { jobs, hasMore } = await this.stored.list(query);
    const found = await Promise.all(jobs.map(({ id = '' }) => this.#find(id.slice(SCHEDULE_PREFIX.length), false)));
    return { items: found.filter((each) => each !== undefined), hasMore };
  }

  async get(id: string): Promise<StoredScheduleView> {
    return (await this.#find(id, true)) ?? this.#unknown(id);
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

  #unknown(id: string): never {
    throw new HttpError(404, `${this.queue} has no stored schedule ${id}.`);
  }
}
