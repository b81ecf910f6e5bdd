import { sleep, utf8 } from '@trunkline/kernel';
import { deadLetterSpec } from '../consume/dead-letter-writer.js';
import type { Channels } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { lacksFeature } from '../core/deprecated-port/missing-features.js';
import type { ChannelSpec, OutgoingMessage } from '../core/engine.js';
import { TrunklineError } from '../core/error.js';
import { HEADER } from '../core/headers.js';
import { readHistory } from '../engine-kit/read-history.js';
import type { StoredJobRouter } from '../send/prepared.js';
import type { SendBatcher } from '../send/send-batcher.js';
import { DeadLetterMarkers, toDeadLetter } from './dead-letter-records.js';
import type { DeadLetter, DeadLetterRange, DiscardOptions, RedriveOptions, RedriveReport } from './dead-letter.js';
import { EventRedrive } from './event-redrive.js';

/** A dead letter that was redriven this many times is not redriven again. */
export const DEFAULT_MAX_REDRIVES = 3;
/**
 * Dead letters are sent and then marked in batches. After a crash, those that were sent but not marked are sent again.
 */
const BATCH_SIZE = 100;
/** A batch also ends at this many bytes, so that large dead letters do not fill the send buffers. */
const BATCH_BYTES = 1_048_576;
const RATE_MAX = 1_000_000;

/** The headers that describe the failure. They are removed from a redriven message. */
const FAILURE_HEADERS = Object.values(HEADER).filter((name) => /^tl-(error|origin)-/.test(name));
/** A job that was run early would otherwise wait for its original time again. */
const DELAY_HEADERS = [HEADER.notBefore, HEADER.delayFor];

type LetterId = Pick<DeadLetter, 'offset' | 'diedAtMs'>;

interface BoxDependencies extends Pick<BusContext, 'engine' | 'clock' | 'shared'> {
  readonly channels: Channels;
  readonly batcher: SendBatcher;
  readonly router: StoredJobRouter;
}

/** The channels of a group's dead letters, and of the markers of those that were redriven or discarded. */
export function deadLetterChannels(group: string): { readonly letters: ChannelSpec; readonly markers: ChannelSpec } {
  return { letters: deadLetterSpec(group), markers: { channel: `${group}.redriven`, partitions: 1 } };
}

/**
 * The dead letters of one group, in `<group>.dead`. The channel `<group>.redriven` marks those that were redriven or
 * discarded. Dead letters are never modified, and expire with the retention of their channel.
 */
export class DeadLetterBox {
  readonly channel: string;
  readonly #markerChannel: string;
  readonly #specs: readonly ChannelSpec[];

  constructor(
    private readonly deps: BoxDependencies,
    readonly group: string,
  ) {
    if (!/^[a-zA-Z0-9._-]{3,240}$/.test(group)) {
      throw new TrunklineError(
        'MISUSE',
        `invalid dead-letter group "${group.slice(0, 240)}": expected a full group name such as email.send.workers`,
      );
    }
    const { letters, markers } = deadLetterChannels(group);
    this.channel = letters.channel;
    this.#markerChannel = markers.channel;
    this.#specs = [letters, markers];
  }

  /** @deprecated Internal to the bus. */
  get parts(): BoxDependencies {
    return this.deps;
  }

  /** Streams the dead letters, oldest first. They are read on demand, not loaded into memory. */
  async *list({ fromOffset, untilOffset }: DeadLetterRange = {}): AsyncGenerator<DeadLetter, void, undefined> {
    const range = {
      ...(fromOffset !== undefined && { since: { offset: this.#checkedOffset('fromOffset', fromOffset) } }),
      ...(untilOffset !== undefined && { until: { offset: this.#checkedOffset('untilOffset', untilOffset) } }),
    };
    await this.#createChannels();
    const markers = await this.#readMarkers();
    for await (const delivery of readHistory(this.deps, this.channel, range)) yield toDeadLetter(delivery, markers);
  }

  /**
   * Redrives the dead letter at `offset`, however often it was redriven before it failed this time.
   *
   * @throws {TrunklineError} `MISUSE` if it does not exist, was already redriven or discarded, or is truncated.
   */
  async retry(offset: number): Promise<void> {
    const letter = await this.#unresolved(offset);
    if (letter.truncatedFromBytes !== undefined) {
      throw new TrunklineError('MISUSE', `${this.channel}: dead letter ${offset} is truncated and cannot be retried`);
    }
    await this.#send([letter]);
  }

  /**
   * Marks the dead letter at `offset` so that it is never redriven. It stays in `list` until it expires.
   *
   * @throws {TrunklineError} `MISUSE` if it does not exist, or was already redriven or discarded.
   */
  async discard(offset: number): Promise<void> {
    await this.#markDiscarded([await this.#unresolved(offset)]);
  }

  /** Discards the selected dead letters that were neither redriven nor discarded, and resolves with their number. */
  async discardAll(options: DiscardOptions = {}): Promise<number> {
    const { where = () => true, signal } = options;
    const batch: LetterId[] = [];
    let count = 0;
    for await (const letter of this.list(options)) {
      if (signal?.aborted === true) break;
      if (letter.isRedriven || !where(letter)) continue;
      count += 1;
      batch.push({ offset: letter.offset, diedAtMs: letter.diedAtMs });
      if (batch.length === BATCH_SIZE) await this.#markDiscarded(batch.splice(0));
    }
    if (batch.length > 0) await this.#markDiscarded(batch);
    return count;
  }

  /**
   * Sends dead letters back to their original channel, for the failed group only. Those already redriven are skipped,
   * so an interrupted redrive resumes where it stopped. Delivery is at least once.
   */
  async redrive(options: RedriveOptions = {}): Promise<RedriveReport> {
    const { where = () => true, dryRun = false, signal } = options;
    const limit = options.limit ?? Infinity;
    const maxRedrives = options.maxRedrives ?? options.redrivesMax ?? DEFAULT_MAX_REDRIVES;
    if (limit !== Infinity && !(Number.isInteger(limit) && limit >= 0)) {
      const given = `the ${typeof limit} ${limit}`;
      throw new TrunklineError('MISUSE', `${this.group}: limit must be a non-negative integer, got ${given}`);
    }
    const pace = this.#createPacer(options.perSecond);
    const report = { matched: 0, redriven: 0, quarantined: 0, isDryRun: dryRun };
    let batch: DeadLetter[] = [];
    let batchBytes = 0;
    const flush = async (): Promise<void> => {
      await this.#send(batch);
      report.redriven += batch.length;
      batch = [];
      batchBytes = 0;
    };
    for await (const letter of this.list(options)) {
      if (letter.isRedriven || !where(letter)) continue;
      if (signal?.aborted === true || report.matched === limit) break;
      report.matched += 1;
      if (letter.redrives >= maxRedrives || letter.truncatedFromBytes !== undefined) {
        report.quarantined += 1;
        continue;
      }
      if (dryRun) continue;
      batch.push(letter);
      batchBytes += letter.value?.byteLength ?? 0;
      const delayMs = pace();
      if (batch.length < BATCH_SIZE && batchBytes < BATCH_BYTES && delayMs === 0) continue;
      await flush();
      if (delayMs > 0) await sleep(this.deps.clock, delayMs, signal);
    }
    await flush();
    return report;
  }

  #checkedOffset(name: string, offset: number): number {
    if (Number.isSafeInteger(offset) && offset >= 0) return offset;
    throw new TrunklineError(
      'MISUSE',
      `${this.channel}: ${name} must be a non-negative integer, got the ${typeof offset} ${offset}`,
    );
  }

  async #markDiscarded(letters: readonly LetterId[]): Promise<void> {
    const markers = letters.map((letter) => this.#marker(letter));
    await this.deps.engine.publish(
      markers.map((marker) => ({ ...marker, headers: new Map(marker.headers).set(HEADER.discarded, utf8('1')) })),
    );
  }

  async #unresolved(offset: number): Promise<DeadLetter> {
    this.#checkedOffset('offset', offset);
    await this.#createChannels();
    for await (const delivery of readHistory(this.deps, this.channel, {
      since: { offset },
      until: { offset: offset + 1 },
    })) {
      if (delivery.offset !== offset) break;
      const letter = toDeadLetter(delivery, await this.#readMarkers());
      if (!letter.isRedriven) return letter;
      const outcome = letter.isDiscarded === true ? 'discarded' : 'redriven';
      throw new TrunklineError('MISUSE', `${this.channel}: dead letter ${offset} was already ${outcome}`);
    }
    throw new TrunklineError('MISUSE', `${this.channel} has no dead letter at offset ${offset}; it may have expired`);
  }

  /** Returns a function that gives the delay in milliseconds after each dead letter. */
  #createPacer(perSecond: number | undefined): () => number {
    if (perSecond === undefined) return () => 0;
    if (!(perSecond > 0 && perSecond <= RATE_MAX)) {
      throw new TrunklineError(
        'MISUSE',
        `${this.group}: perSecond must be greater than 0 and at most ${RATE_MAX}, got ${perSecond}`,
      );
    }
    const { clock } = this.deps;
    let dueMs = clock.monotonicMs();
    return () => {
      dueMs = Math.max(dueMs, clock.monotonicMs()) + 1_000 / perSecond;
      return Math.max(0, dueMs - clock.monotonicMs());
    };
  }

  /** Marks every dead letter that was sent, even if another one fails, so that the next redrive does not repeat it. */
  async #send(letters: readonly DeadLetter[]): Promise<void> {
    const { batcher, engine, router } = this.deps;
    const messages = letters.map((letter) => this.#redrivenMessage(letter));
    const isEvents = !this.group.endsWith('.workers');
    const routes = isEvents ? [] : await router.routesOf(messages);
    // Each partition of a job store has its own ids and keys, so a job returns to the one that it came from.
    const sendJobs = (): Promise<unknown>[] =>
      messages.map(
        (message, at) =>
          routes[at]?.({ message: { ...message, partition: letters[at]!.origin.partition } }) ?? batcher.send(message),
      );
    const results = isEvents
      ? await new EventRedrive(this.deps, this.group).send(
          letters.map((letter, at) => ({ letter, message: messages[at]! })),
        )
      : await Promise.allSettled(sendJobs());
    const sent = letters.filter((_, index) => results[index]?.status === 'fulfilled');
    // Not through the send buffer: if other sends had filled it, the next redrive would repeat these messages.
    if (sent.length > 0) await engine.publish(sent.map((letter) => this.#marker(letter)));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  #redrivenMessage({ key, value, headers, origin, redrives }: DeadLetter): OutgoingMessage {
    const copy = new Map(headers);
    for (const name of [...FAILURE_HEADERS, ...DELAY_HEADERS]) copy.delete(name);
    copy.set(HEADER.forGroup, utf8(this.group));
    copy.set(HEADER.redrives, utf8(String(redrives + 1)));
    return { channel: origin.channel, value, headers: copy, isCopy: true, ...(key !== null && { key }) };
  }

  #marker({ offset, diedAtMs }: LetterId): OutgoingMessage {
    const headers = new Map([[HEADER.originTimestamp, utf8(String(diedAtMs))]]);
    return { channel: this.#markerChannel, value: utf8(String(offset)), headers };
  }

  async #readMarkers(): Promise<DeadLetterMarkers> {
    const markers = new DeadLetterMarkers();
    for await (const record of readHistory(this.deps, this.#markerChannel)) markers.add(record);
    return markers;
  }

  async #createChannels(): Promise<void> {
    const { engine, channels } = this.deps;
    if (lacksFeature(engine, 'replay')) {
      throw new TrunklineError(
        'UNSUPPORTED',
        `${this.channel}: reading dead letters needs the replay feature, which the ${engine.name} engine lacks`,
      );
    }
    await channels.create(this.#specs);
  }
}
