import { Deque } from '@trunkline/kernel';
import { KafkaError } from '../error.js';
import type { CutOffLeaders } from './cut-off-leaders.js';
import type { ProducerSettings } from './producer-options.js';
import { type EncodedRecord, copyRecord } from './topic-writers.js';

/** A leader's records can fill the buffer before it is known to be cut off, so the others get this share on top. */
const RESERVE_SHARE = 0.25;

interface BlockedRecord {
  readonly record: EncodedRecord;
  readonly deadlineMs: number;
  onAdmitted: (() => void)[] | undefined;
}

class BlockedQueue extends Deque<BlockedRecord> {
  #newest: BlockedRecord | undefined;

  override push(blocked: BlockedRecord): void {
    super.push((this.#newest = blocked));
  }

  override shift(): BlockedRecord | undefined {
    if (this.length === 1) this.#newest = undefined;
    return super.shift();
  }

  /** Calls back once every record that is in the queue now has left the quota. */
  afterAll(callback: () => void): void {
    if (this.#newest === undefined) callback();
    else (this.#newest.onAdmitted ??= []).push(callback);
  }
}

/**
 * Enforces `maxBufferBytes`. Records that do not fit wait in a queue that is bounded in time and length. Those of a
 * cut-off leader move to a second queue, so that they do not block the others.
 */
export class BufferQuota {
  readonly #queue = new BlockedQueue();
  /** Its records are older than those of `#queue`. */
  readonly #setAside = new BlockedQueue();
  /** The partitions that have used `#setAside` since it was last empty. Their later records follow, to keep the order. */
  readonly #setAsidePartitions = new Set<string>();

  constructor(
    private readonly settings: ProducerSettings,
    private readonly bufferedBytes: () => number,
    private readonly enter: (record: EncodedRecord) => void,
    private readonly cutOff: CutOffLeaders,
  ) {}

  /** When the first waiting record times out. */
  get wakeAtMs(): number {
    return (this.#setAside.peek() ?? this.#queue.peek())?.deadlineMs ?? Infinity;
  }

  get hasWaiters(): boolean {
    return this.#queue.length > 0 || this.#setAside.length > 0;
  }

  take(nowMs: number, record: EncodedRecord): void {
    const { maxBlockedRecords, maxBlockMs } = this.settings;
    const isNext = this.#queue.length === 0;
    if (isNext && !this.#followsSetAside(record) && this.#fits(record)) return this.enter(record);
    if (maxBlockMs === 0) return this.#fail(record, 'and maxBlockMs is 0');
    const queue = isNext && this.#mustSetAside(record) ? this.#setAside : this.#queue;
    if (queue.length >= maxBlockedRecords) return this.#failAsTooMany(record, queue);
    const blocked = { record: copyRecord(record), deadlineMs: nowMs + maxBlockMs, onAdmitted: undefined };
    if (queue === this.#queue) queue.push(blocked);
    else this.#putAside(blocked);
  }

  /** Admits the records that fit now and fails those that have waited too long. */
  admit(nowMs: number): void {
    while (this.#setAside.length > 0 && this.#settleFirst(this.#setAside, nowMs));
    for (let first = this.#queue.peek(); first !== undefined; first = this.#queue.peek()) {
      if (!this.#followsSetAside(first.record) && this.#settleFirst(this.#queue, nowMs)) continue;
      if (!this.#mustSetAside(first.record)) return;
      this.#queue.shift();
      if (this.#setAside.length < this.settings.maxBlockedRecords) this.#putAside(first);
      else {
        this.#failAsTooMany(first.record, this.#setAside);
        this.#notify(first, this.#queue);
      }
    }
  }

  /** Calls back once every record that is waiting now has been admitted or failed. */
  whenAdmitted(onAdmitted: () => void): void {
    (this.#queue.length > 0 ? this.#queue : this.#setAside).afterAll(onAdmitted);
  }

  failAll(error: KafkaError): void {
    for (const queue of [this.#setAside, this.#queue]) {
      for (let first = queue.shift(); first !== undefined; first = queue.shift()) {
        const { record } = first;
        record.settled(error, record.partition ?? -1, -1, record.timestampMs);
        this.#notify(first, queue);
      }
    }
  }

  /** Returns false if the first record must keep waiting. */
  #settleFirst(queue: BlockedQueue, nowMs: number): boolean {
    const first = queue.peek()!;
    const fits = this.#fits(first.record);
    if (!fits && first.deadlineMs > nowMs) return false;
    queue.shift();
    if (fits) this.enter(first.record);
    else this.#fail(first.record, `and no space became free within ${this.settings.maxBlockMs} ms`);
    this.#notify(first, queue);
    return true;
  }

  #notify({ onAdmitted }: BlockedRecord, queue: BlockedQueue): void {
    for (const callback of onAdmitted ?? []) {
      if (queue === this.#setAside) callback();
      else this.#setAside.afterAll(callback);
    }
  }

  #fits(record: EncodedRecord): boolean {
    const { maxBufferBytes } = this.settings;
    const neededBytes = this.bufferedBytes() + record.bytesMax;
    if (neededBytes <= maxBufferBytes) return true;
    if (neededBytes > maxBufferBytes * (1 + RESERVE_SHARE) || this.cutOff.isEmpty) return false;
    return this.cutOff.destinationOf(record)?.isCutOff !== true;
  }

  #followsSetAside(record: EncodedRecord): boolean {
    return this.#setAside.length > 0 && this.#setAsidePartitions.has(this.cutOff.destinationOf(record)?.name ?? '');
  }

  #mustSetAside(record: EncodedRecord): boolean {
    return this.#followsSetAside(record) || this.cutOff.destinationOf(record)?.isCutOff === true;
  }

  #putAside(blocked: BlockedRecord): void {
    if (this.#setAside.length === 0) this.#setAsidePartitions.clear();
    this.#setAsidePartitions.add(this.cutOff.destinationOf(blocked.record)!.name);
    this.#setAside.push(blocked);
  }

  #failAsTooMany(record: EncodedRecord, queue: BlockedQueue): void {
    this.#fail(record, `and ${queue.length} records are already waiting for space`);
  }

  #fail(record: EncodedRecord, why: string): void {
    const { maxBufferBytes } = this.settings;
    const detail = `the producer's buffer is full: ${this.bufferedBytes()} of ${maxBufferBytes} bytes are in use, ${why}`;
    const advice = 'send more slowly, or raise maxBufferBytes';
    const error = new KafkaError('OVERLOADED', detail, { about: `topic ${record.topic}`, advice });
    record.settled(error, record.partition ?? -1, -1, record.timestampMs);
  }
}
