import { HEADER, headerText } from '@trunkline/bus';
import type { ChannelRange, Delivery } from '@trunkline/bus/engine';
import { type JobInspector, channelsOf, logQueue, messageBytes, sizeOf } from '@trunkline/bus/internal';
import { channelFor } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import type { MessageSummary } from '../payloads/api-types.js';
import type { PayloadDecoder, StoredMessage } from '../payloads/decoder.js';
import type { JobMessageLookup, QueuedMessages } from './api-types.js';
import type { FoundRecord } from './queue-backend.js';

export const LISTED_MAX = 100;
/** The budget of the search for a job that has not started. */
const SEARCHED_MAX = 20_000;
export const BYTES_MAX = 67_108_864;
/** A message may be older than its job by this much, because different clocks set the two times. */
const CLOCK_SKEW_MS = 5_000;

/** Reads the messages of queues without joining their groups. */
export class QueueMessages {
  constructor(
    private readonly inventory: Inventory,
    private readonly decoder: PayloadDecoder,
  ) {}

  async backlog(queue: string, signal: AbortSignal): Promise<QueuedMessages> {
    const { backlog: ranges, error } = logQueue(await this.inventory.cluster(), queue);
    if (ranges === undefined) throw new HttpError(503, `The jobs of ${queue} cannot be read: ${error}`);
    const messages: MessageSummary[] = [];
    for await (const record of this.#read(ranges, LISTED_MAX, signal)) messages.push(this.decoder.summary(record));
    messages.sort((a, b) => a.timestampMs - b.timestampMs);
    return { messages: messages.slice(0, LISTED_MAX), hasMore: sizeOf(ranges) > Math.min(LISTED_MAX, messages.length) };
  }

  /** The message at a position, if it belongs to the queue and is still stored. */
  async at(queue: string, position: string, signal: AbortSignal): Promise<Delivery | undefined> {
    const [channel = '', partition, offset] = position.split('/');
    const stored =
      channel === queue || channel === channelFor(queue, 'high') ? await this.inventory.currentRanges(channel) : [];
    const range = stored.find(
      (each) => each.partition === Number(partition) && each.start <= Number(offset) && Number(offset) < each.end,
    );
    const ranges = range === undefined ? [] : [{ ...range, start: Number(offset), end: Number(offset) + 1 }];
    for await (const record of this.inventory.inspector.read(ranges, signal)) return record;
    return undefined;
  }

  /** Finds the message of a tracked job: where its latest attempt read it, in the state log, or in the queue. */
  async ofJob(inspector: JobInspector, id: string, signal: AbortSignal): Promise<JobMessageLookup> {
    const job = inspector.job(id);
    if (job === undefined) return { isInQueue: false };
    const started = job.position === undefined ? undefined : await this.at(inspector.queue, job.position, signal);
    if (started !== undefined && jobIdOf(started) === id)
      return { message: this.decoder.view(started), isInQueue: true };
    const copy = await copyOf(inspector, id);
    if (copy !== undefined) return { message: this.decoder.view(copy), isInQueue: false };
    for await (const { record } of this.#search(inspector, [id], signal))
      return { message: this.decoder.view(record), isInQueue: true };
    return { isInQueue: false };
  }

  /** Like {@link ofJob} for a page of jobs. Most are neighbours in the queue, so one search finds them. */
  async *ofJobs(inspector: JobInspector, ids: readonly string[], signal: AbortSignal): AsyncGenerator<FoundRecord> {
    const missing = new Set<string>();
    for (const id of ids) {
      const record = await copyOf(inspector, id);
      if (record === undefined) missing.add(id);
      else yield { id, record };
    }
    for await (const found of this.#search(inspector, [...missing], signal)) {
      missing.delete(found.id);
      yield found;
    }
    for (const id of missing) {
      const position = inspector.job(id)?.position;
      const record = position === undefined ? undefined : await this.at(inspector.queue, position, signal);
      yield { id, record: record && jobIdOf(record) === id ? record : undefined };
    }
  }

  async *#search(
    inspector: JobInspector,
    ids: readonly string[],
    signal: AbortSignal,
  ): AsyncGenerator<{ readonly id: string; readonly record: Delivery }> {
    const jobs = ids.flatMap((id) => inspector.job(id) ?? []);
    if (jobs.length === 0) return;
    const wanted = new Map(jobs.map(({ status, enqueueId }) => [status.id, enqueueId]));
    const sinceMs = Math.min(...jobs.map(({ status }) => status.times.enqueuedAtMs)) - CLOCK_SKEW_MS;
    for await (const record of this.#read(await this.#rangesSince(inspector.queue, sinceMs), SEARCHED_MAX, signal)) {
      const id = jobIdOf(record) ?? '';
      if (!wanted.has(id) || headerText(record.headers, HEADER.jobRun) !== wanted.get(id)) continue;
      wanted.delete(id);
      yield { id, record };
      if (wanted.size === 0) return;
    }
  }

  async #rangesSince(queue: string, sinceMs: number): Promise<ChannelRange[]> {
    const channels = channelsOf(await this.inventory.cluster(), queue);
    return (await Promise.all(channels.map((channel) => this.inventory.currentRanges(channel, sinceMs)))).flat();
  }

  /** Reads about `count` messages, in equal shares from the start of each range. */
  async *#read(ranges: readonly ChannelRange[], count: number, signal: AbortSignal): AsyncGenerator<Delivery> {
    const filled = ranges.filter(({ start, end }) => start < end);
    const share = Math.ceil(count / filled.length);
    const heads = filled.map((range) => ({ ...range, end: Math.min(range.end, range.start + share) }));
    let bytes = 0;
    for await (const record of this.inventory.inspector.read(heads, signal)) {
      yield record;
      bytes += messageBytes(record);
      if (bytes > BYTES_MAX) return;
    }
  }
}

/** The copy that the state log keeps of a delayed or failed job. It has no position. */
async function copyOf(inspector: JobInspector, id: string): Promise<StoredMessage | undefined> {
  const timestampMs = inspector.job(id)?.status.times.enqueuedAtMs ?? 0;
  const copy = await inspector.storedMessage(id);
  return copy && { ...copy, key: copy.key ?? null, partition: 0, offset: 0, timestampMs };
}

/** A job of an untracked sender has the id of its message. */
export function jobIdOf({ headers }: Pick<Delivery, 'headers'>): string | undefined {
  return headerText(headers, HEADER.jobId) ?? (headerText(headers, HEADER.ceId) || undefined);
}
