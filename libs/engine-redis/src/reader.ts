import { type AssignedPartition, type Delivery, GrowingPause } from '@trunkline/bus';
import { type Timer, asError } from '@trunkline/kernel';
import { type ChannelAbout, logLifeMs } from './channels.js';
import { type Cursor, reportTruncation } from './cursor.js';
import { deliveryOf } from './delivery.js';
import type { PartitionKeys } from './keys.js';
import type { RedisParts } from './parts.js';
import { type PushedBatch, isBatch, pushedBatch } from './pushed.js';
import { FIRE, REWIND } from './scripts.js';

/** What one answer brings: messages at most, and bytes by what the last ones had. */
const READ_MESSAGES = 250;
const READ_FIRST = 16;
const READ_BYTES = 4_194_304;
/** Batches that came with their word and wait; beyond that they are read as all else. */
const PUSHED_MAX = 100;
const DELAYED = Buffer.from('delayed');
/** Further ahead nobody sets a timer: we look again before. */
const TIMER_MS = 1_500;

/** Where to read, and what of it. */
export interface Reading {
  readonly assigned: AssignedPartition;
  readonly about: ChannelAbout;
  /** Where to start. The reader advances it. */
  readonly cursor: Cursor;
  /** The offset before which to stop. Missing: reads on. */
  readonly until?: number;
  /** Applied to the first message, which an earlier owner may have started. */
  readonly first?: (delivery: Delivery) => Delivery;
  readonly onTruncation: TruncationPolicy;
}

/** What a reader does when the log no longer holds what it has read. */
export type TruncationPolicy =
  /** Stops and calls `stopped`: a group restarts from its stored position, and a history read ends. */
  | { readonly kind: 'stop'; readonly stopped: () => void }
  /** Continues with the first message that it has not handled, in a new assignment. */
  | { readonly kind: 'rewind'; readonly assign: (offset: number) => AssignedPartition };

/**
 * Reads one partition for a dispatcher, as fast as that takes it, and sees to it that delayed messages come in time: whoever
 * reads a partition moves what is due into it.
 */
export class PartitionReader {
  readonly #keys: PartitionKeys;
  readonly #pause: GrowingPause;
  readonly #cursor: Cursor;
  #assigned: AssignedPartition;
  /** The number of rewinds: see `Delivery.epoch`. */
  #epoch = 0;
  /** A truncation was detected, and the rewind has not succeeded yet. */
  #isRewinding = false;
  /** Where the partition ended when it was last looked at. */
  #end: Cursor = { offset: 0, timeMs: 0 };
  /** Something was written since the last read began, or did not fit into its answer. */
  #isMore = false;
  /** What came with the word that it is there. */
  #pushed: PushedBatch[] = [];
  #first: Reading['first'];
  #batch = READ_FIRST;
  #isReading = false;
  #isAsked = false;
  #isStopped = false;
  #timer: Timer | undefined;
  #unlisten: () => void = () => {};
  #trouble: string | undefined;

  constructor(
    private readonly parts: RedisParts,
    private readonly reading: Reading,
  ) {
    const { channel, partition } = reading.assigned;
    this.#keys = parts.keys.partition(channel, partition);
    this.#pause = new GrowingPause(parts.settings.clock);
    this.#cursor = reading.cursor;
    this.#assigned = reading.assigned;
    this.#first = reading.first;
  }

  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Resolves when it hears of everything that is written from now on. */
  async begin(): Promise<void> {
    this.#unlisten = await this.parts.wakes.listen(this.#keys.log, (word) => this.#hear(word));
    if (this.#isStopped) this.#unlisten();
    this.read(true);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#pause.wake();
    this.#unlisten();
  }

  /** Reads what is there, as far as the dispatcher wants it. `look`: asks first whether there is something, delayed or not. */
  read(look = false): void {
    if (look) this.#isAsked = true;
    if (this.#isReading || this.#isStopped) return;
    this.#isReading = true;
    void this.#readAll();
  }

  /** A batch, `delayed`, or nothing but that there is something. */
  #hear(word: Buffer | undefined): void {
    const isToLook = word === undefined || word.equals(DELAYED);
    if (!isToLook && isBatch(word) && this.#pushed.length < PUSHED_MAX) this.#pushed.push(pushedBatch(word));
    else if (!isToLook) this.#isMore = true;
    this.read(isToLook);
  }

  async #readAll(): Promise<void> {
    while (!this.#isStopped && (this.#isAsked || this.#pushed.length > 0 || this.#isBehind())) {
      try {
        // The check comes first: after a reconnect, pushed batches may belong to another history of the log.
        if (this.#isAsked) await this.#look();
        this.#takePushed();
        if (this.#isBehind()) await this.#readSome();
        this.#trouble = undefined;
        this.#pause.reset();
      } catch (reason) {
        this.#trouble = asError(reason).message;
        this.#isAsked = true; // Whatever was under way is asked for again.
        await this.#pause.pause();
      }
    }
    this.#isReading = false;
  }

  /** Takes what came with its word as far as it goes on from here. Behind a gap, or when it is too much, it is read. */
  #takePushed(): void {
    const assigned = this.#assigned;
    const cursor = this.#cursor;
    const pushed = this.#pushed;
    this.#pushed = [];
    for (const batch of pushed) {
      // A newer batch at an offset that was read already means that the log was truncated.
      const isRewritten = batch.from < cursor.offset && batch.timestampMs > cursor.timeMs;
      if (isRewritten) this.#isAsked = true;
      const isContiguous = !isRewritten && !this.#isMore && batch.from <= cursor.offset;
      if (!isContiguous || this.#isStopped || assigned.full || this.reading.until !== undefined) {
        this.#isMore = true;
        return;
      }
      for (const delivery of batch.deliveries(assigned.channel, assigned.partition)) {
        if (delivery.offset === cursor.offset) this.#offer(delivery);
      }
      assigned.advance(cursor.offset);
    }
  }

  #offer(delivery: Delivery): void {
    this.#cursor.offset = delivery.offset + 1;
    this.#cursor.timeMs = delivery.timestampMs;
    const first = this.#first;
    this.#first = undefined;
    if (first !== undefined) this.#assigned.offer(first(delivery));
    else this.#assigned.offer(this.#epoch > 0 ? { ...delivery, epoch: this.#epoch } : delivery);
  }

  #isBehind(): boolean {
    if (!this.#isMore || this.#isStopped) return false;
    return this.#cursor.offset < (this.reading.until ?? Infinity) && !this.#assigned.full;
  }

  /** Moves delayed messages whose time has come, learns where the partition ends, and checks the cursor. */
  async #look(): Promise<void> {
    this.#isAsked = false;
    const { log, end, due, groups } = this.#keys;
    const { about } = this.reading;
    const { offset, timeMs } = this.#cursor;
    const answer = await this.parts.reads.run(FIRE, [log, end, due, groups], [logLifeMs(about), offset, timeMs]);
    const [place, dueInMs, nowMs, isTruncated] = answer as readonly [number, number, number, number];
    if (offset >= (this.reading.until ?? Infinity)) return;
    if (isTruncated === 1 || this.#isRewinding) return await this.#recover();
    this.#end = { offset: place, timeMs: nowMs };
    if (place > offset) this.#isMore = true;
    this.parts.trimmer.used(this.#keys, about, 0, 0);
    this.#timer?.cancel();
    if (dueInMs < 0 || dueInMs > TIMER_MS || this.#isStopped) return;
    this.#timer = this.parts.settings.clock.after(dueInMs, () => this.read(true));
  }

  async #readSome(): Promise<void> {
    const { until = Infinity } = this.reading;
    const assigned = this.#assigned;
    const cursor = this.#cursor;
    const count = this.#batch;
    this.#isMore = false;
    // The range starts right after the id of the last entry read, so it includes a newer entry at the same offset.
    const range = [this.#keys.log, `${cursor.offset}-${cursor.timeMs + 1}`, '+', 'COUNT', count];
    const entries = (await this.parts.reads.ask('xrange', range, true)) as readonly unknown[];
    let bytes = 0;
    for (const entry of entries) {
      const delivery = deliveryOf(assigned.channel, assigned.partition, entry);
      if (delivery.offset < cursor.offset) return await this.#recover();
      if (delivery.offset >= until) break;
      bytes += (delivery.value?.byteLength ?? 0) + 1;
      this.#offer(delivery);
    }
    const perMessage = bytes / Math.max(1, entries.length);
    this.#batch = Math.max(1, Math.min(READ_MESSAGES, 4 * count, Math.floor(READ_BYTES / perMessage)));
    if (entries.length === count) this.#isMore = true;
    else if (until !== Infinity) cursor.offset = until;
    else if (this.#end.offset > cursor.offset) Object.assign(cursor, this.#end); // What is missing has been trimmed.
    assigned.advance(cursor.offset);
  }

  async #recover(): Promise<void> {
    if (this.#isStopped) return;
    const { parts } = this;
    const { onTruncation } = this.reading;
    if (onTruncation.kind === 'stop') {
      this.stop();
      return onTruncation.stopped();
    }
    this.#isRewinding = true;
    const position = await this.#assigned.release(parts.settings.revokeDeadlineMs);
    const answer = await parts.reads.run(REWIND, [this.#keys.log, this.#keys.end], [position, this.#cursor.timeMs]);
    if (this.#isStopped) return;
    reportTruncation(parts, this.#assigned, this.#cursor);
    const [offset, timeMs] = answer as readonly [number, number];
    Object.assign(this.#cursor, { offset, timeMs });
    this.#end = { offset, timeMs };
    this.#assigned = onTruncation.assign(offset);
    this.#isRewinding = false;
    this.#epoch += 1;
    this.#pushed = [];
    this.#isAsked = true;
  }
}
