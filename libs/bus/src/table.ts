import { fromUtf8 } from '@trunkline/kernel';
import { channelsOf } from './channels.js';
import { lacks } from './consuming.js';
import type { Topic } from './contract.js';
import { decodePayload } from './decoding.js';
import type { Delivery } from './engine.js';
import { TrunklineError } from './error.js';
import { Lane } from './lane.js';
import { type LogPosition, isNewer } from './log-position.js';
import type { BusParts } from './parts.js';
import { readHistory } from './reading.js';

export interface TableOptions {
  /** Beyond it the table fails: it forgets nobody in silence. Default 1,000,000. */
  readonly keysMax?: number;
}

interface Row<T> extends LogPosition, Pick<Delivery, 'partition' | 'timestampMs'> {
  /** null: deleted. Remembered until the past is read, or an older value would come back. */
  readonly value: T | null;
}

/**
 * The newest value of each key of a topic, in the memory of this process. Every process has all of it.
 *
 * Not promised: that a process sees at once what it has published; it comes back by the engine, as for everybody.
 */
export class Table<T> {
  readonly lane: Lane;
  readonly #rows = new Map<string, Row<T>>();
  readonly #keysMax: number;
  #reading: Promise<void> | undefined;
  #isRead = false;
  /** How often the topic was re-created. A record that was read before the last time is discarded. */
  #generation = 0;
  #failure: TrunklineError | undefined;

  constructor(
    readonly parts: BusParts,
    readonly topic: Topic<T | null, never>,
    { keysMax = 1_000_000 }: TableOptions,
  ) {
    const { name } = topic;
    if (!parts.engine.features.replay) throw lacks(parts, `table ${name}`, 'a table', 'replay');
    this.#keysMax = keysMax;
    const channels = channelsOf(topic);
    const mode = { kind: 'broadcast' } as const;
    this.lane = new Lane(
      parts,
      {
        name: `table ${name}`,
        channel: name,
        mode,
        order: 'partition',
        concurrency: 1,
        from: 'latest',
        channels,
        isTable: true,
        recreated: () => this.#reset(),
      },
      (delivery) => this.#take(delivery),
    );
  }

  /** Resolves when it holds what was published before. Who calls it again waits for nothing. */
  async ready(): Promise<void> {
    this.#reading ??= this.#read();
    await this.#reading;
    this.#check();
  }

  /** Throws `MISUSE` before {@link ready} has resolved: half a table would say no where the answer is yes. */
  get(key: string): T | undefined {
    this.#check();
    return this.#rows.get(key)?.value ?? undefined;
  }

  get size(): number {
    this.#check();
    return this.#rows.size;
  }

  /** Those that changed last come last. */
  *[Symbol.iterator](): Generator<readonly [key: string, value: T], void, undefined> {
    this.#check();
    for (const [key, { value }] of this.#rows) if (value !== null) yield [key, value];
  }

  async #read(): Promise<void> {
    try {
      await this.lane.ready(); // What is published from now on is heard; what was before is read.
      for await (const delivery of readHistory(this.parts, this.topic.name)) await this.#take(delivery);
      this.#isRead = true;
      for (const [key, { value }] of this.#rows) if (value === null) this.#rows.delete(key);
    } catch (reason) {
      this.#reading = undefined; // Whoever asks next tries again.
      throw reason;
    }
  }

  #reset(): void {
    this.#generation += 1;
    this.#rows.clear();
  }

  async #take(delivery: Delivery): Promise<void> {
    const generation = this.#generation;
    if (delivery.key === null) return;
    const key = fromUtf8(delivery.key);
    let value: T | null = null;
    try {
      if (delivery.value !== null) value = await decodePayload(this.topic.codec, delivery, this.parts);
    } catch (reason) {
      const { channel, partition, offset } = delivery;
      const error = TrunklineError.from(reason, 'DECODE_FAILED').message;
      this.parts.logger.warn(`${this.lane.name}: left out`, { place: `${channel}/${partition}/${offset}`, error });
      return;
    }
    const row = this.#rows.get(key);
    if (generation !== this.#generation || (row !== undefined && !replaces(delivery, row))) return;
    const { partition, offset, epoch = 0, timestampMs } = delivery;
    this.#rows.delete(key);
    if (value !== null || !this.#isRead) this.#rows.set(key, { partition, offset, epoch, timestampMs, value });
    if (this.#rows.size <= this.#keysMax) return;
    this.#rows.clear();
    const detail = `${this.lane.name}: more than ${this.#keysMax} keys; raise keysMax if the memory is there`;
    this.#failure ??= new TrunklineError('OVERLOADED', detail);
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (!this.#isRead) throw new TrunklineError('MISUSE', `${this.lane.name}: is not read yet; await ready() first`);
  }
}

/** A key moves when partitions are added. Offsets of different partitions cannot be compared, so timestamps decide there. */
function replaces(record: Delivery, known: Row<unknown>): boolean {
  if (record.partition === known.partition) return isNewer(record, known);
  if (record.timestampMs !== known.timestampMs) return record.timestampMs > known.timestampMs;
  return record.partition > known.partition;
}
