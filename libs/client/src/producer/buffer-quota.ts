import { KafkaError } from '../error.js';
import type { ProducerSettings } from './producer-options.js';
import { type EncodedRecord, copyRecord } from './topic-writers.js';

interface BlockedRecord {
  readonly record: EncodedRecord;
  readonly deadlineMs: number;
  onAdmitted: (() => void)[] | undefined;
}

/** Enforces `maxBufferBytes`. Records that do not fit wait in a queue that is bounded in time and length. */
export class BufferQuota {
  #queue: BlockedRecord[] = [];
  #head = 0;

  constructor(
    private readonly settings: ProducerSettings,
    private readonly bufferedBytes: () => number,
    private readonly enter: (record: EncodedRecord) => void,
  ) {}

  /** When the first waiting record times out. */
  get wakeAtMs(): number {
    return this.#queue[this.#head]?.deadlineMs ?? Infinity;
  }

  get hasWaiters(): boolean {
    return this.#queue.length > this.#head;
  }

  take(nowMs: number, record: EncodedRecord): void {
    const { maxBlockedRecords, maxBufferBytes, maxBlockMs } = this.settings;
    const waiting = this.#queue.length - this.#head;
    if (waiting === 0 && this.bufferedBytes() + record.bytesMax <= maxBufferBytes) return this.enter(record);
    if (maxBlockMs === 0) return this.#fail(record, 'and maxBlockMs is 0');
    if (waiting >= maxBlockedRecords) return this.#fail(record, `and ${waiting} records are already waiting for space`);
    this.#queue.push({ record: copyRecord(record), deadlineMs: nowMs + maxBlockMs, onAdmitted: undefined });
  }

  /** Admits the records that fit now and fails those that have waited too long. */
  admit(nowMs: number): void {
    const { maxBufferBytes, maxBlockMs } = this.settings;
    for (let first = this.#queue[this.#head]; first !== undefined; first = this.#queue[this.#head]) {
      const { record, deadlineMs } = first;
      const fits = this.bufferedBytes() + record.bytesMax <= maxBufferBytes;
      if (!fits && deadlineMs > nowMs) break;
      this.#next();
      if (fits) this.enter(record);
      else this.#fail(record, `and no space became free within ${maxBlockMs} ms`);
      for (const onAdmitted of first.onAdmitted ?? []) onAdmitted();
    }
  }

  /** Calls back once every record that is waiting now has been admitted or failed. */
  whenAdmitted(onAdmitted: () => void): void {
    const last = this.#queue.at(-1);
    if (last === undefined) onAdmitted();
    else (last.onAdmitted ??= []).push(onAdmitted);
  }

  failAll(error: KafkaError): void {
    for (let first = this.#queue[this.#head]; first !== undefined; first = this.#queue[this.#head]) {
      const { record, onAdmitted } = first;
      this.#next();
      record.settled(error, record.partition ?? -1, -1, record.timestampMs);
      for (const each of onAdmitted ?? []) each();
    }
  }

  #next(): void {
    this.#head += 1;
    if (this.#head < this.#queue.length) {
      if (this.#head < 1_000) return;
      this.#queue = this.#queue.slice(this.#head);
    } else this.#queue = [];
    this.#head = 0;
  }

  #fail(record: EncodedRecord, why: string): void {
    const { maxBufferBytes } = this.settings;
    const detail = `the producer's buffer is full: ${this.bufferedBytes()} of ${maxBufferBytes} bytes are in use, ${why}`;
    const advice = 'send more slowly, or raise maxBufferBytes';
    const error = new KafkaError('OVERLOADED', detail, { about: `topic ${record.topic}`, advice });
    record.settled(error, record.partition ?? -1, -1, record.timestampMs);
  }
}
