import { type Uuid, backoffDelayMs } from '@trunkline/kernel';
import { KafkaError } from '../error.js';
import type { AcquiredRecords } from './acquired.js';
import type { ShareEvents } from './share-events.js';
import { ACKNOWLEDGE, type AcknowledgeType, type Held, type SharePartition, ShareRecord } from './share-record.js';
import type { ShareSession } from './share-session.js';

/** The undelivered records of one partition from one response. */
export interface Buffered {
  readonly partition: SharePartition;
  readonly session: ShareSession;
  readonly generation: number;
  readonly lockedUntilMs: number;
  readonly records: AcquiredRecords;
}

/** How long a record is kept after its lock has expired locally, since the broker's clock decides. */
const LOCK_GRACE_MS = 5_000;
const SWEEP_MS = 1_000;
/** The longest backoff after responses without a readable record. */
const MAX_UNREADABLE_BACKOFF_MS = 1_024;

/**
 * The records that this member has acquired: buffered for delivery, or held by the caller until acknowledged.
 *
 * The fetch logic bounds it: at most one response per leader is buffered, and nothing is fetched while too many are
 * held.
 */
export class ShareBuffer {
  readonly #partitions = new Map<string, SharePartition>();
  #buffer: Buffered[] = [];
  #sweepAtMs = -Infinity;
  /** The number of delivered records without a final acknowledgement. */
  heldCount = 0;

  constructor(readonly events: ShareEvents) {}

  /** Returns the single object for a partition, creating it on first use. */
  partition(topicId: Uuid, topic: string, partition: number): SharePartition {
    const name = `${topicId}/${partition}`;
    let known = this.#partitions.get(name);
    if (known === undefined) this.#partitions.set(name, (known = { topicId, topic, partition, held: new Map() }));
    return known;
  }

  known(topicId: Uuid, partition: number): SharePartition | undefined {
    return this.#partitions.get(`${topicId}/${partition}`);
  }

  /** Drops unassigned partitions without held records, and releases their buffered records. */
  keep(read: ReadonlySet<SharePartition>): void {
    for (const [name, partition] of this.#partitions) {
      if (partition.held.size === 0 && !read.has(partition)) this.#partitions.delete(name);
    }
    this.#buffer = this.#buffer.filter((buffered) => {
      const stays = buffered.session.wanted.has(buffered.partition);
      if (!stays && buffered.generation === buffered.session.generation) {
        buffered.records.release();
        buffered.session.flushes = true;
      }
      return stays;
    });
  }

  add(buffered: Buffered): void {
    this.#buffer.push(buffered);
  }

  /** Whether this session has buffered records. */
  hasWaiting(session: ShareSession): boolean {
    return this.#buffer.some((buffered) => buffered.session === session);
  }

  dropWaiting(): void {
    this.#buffer = [];
  }

  /** Whether the caller holds records of this session. */
  hasHeld(session: ShareSession): boolean {
    for (const { held } of this.#partitions.values()) {
      for (const { nodeId, generation } of held.values()) {
        if (nodeId === session.nodeId && generation === session.generation) return true;
      }
    }
    return false;
  }

  /** Takes up to `count` records in arrival order. An unreadable batch ends the call and queues an error. */
  take(count: number, nowMs: number): ShareRecord[] {
    const taken: ShareRecord[] = [];
    while (taken.length < count) {
      const first = this.#buffer[0];
      if (first === undefined) break;
      const isLost = first.generation !== first.session.generation || first.lockedUntilMs <= nowMs;
      if (isLost || first.records.isDone) {
        this.#buffer.shift();
        continue;
      }
      try {
        const next = first.records.next();
        if (next === undefined) this.#onResponseEnd(first.session, nowMs);
        else taken.push(this.#hold(first, new ShareRecord(first.partition, next.record, next.deliveryCount)));
      } catch (reason) {
        const { topic, partition } = first.partition;
        const error = KafkaError.from(reason, 'PROTOCOL_VIOLATION');
        const about = `topic ${topic}/${partition}`;
        this.events.addError(new KafkaError(error.code, error.detail, { about, cause: error, ...advice(error) }));
        this.#onResponseEnd(first.session, nowMs);
        break;
      }
    }
    return taken;
  }

  /**
   * Returns a record's held state. Throws INVALID_RECORD_STATE if it is no longer held, and MISUSE if it came from
   * another consumer.
   */
  heldOf(record: ShareRecord): { readonly partition: SharePartition; readonly held: Held } {
    const partition = ShareRecord.partitionOf(record);
    const about = aboutRecord(record);
    if (this.known(partition.topicId, partition.partition) !== partition) {
      throw new KafkaError('MISUSE', 'the record did not come from this consumer, or its topic no longer exists', {
        about,
      });
    }
    const held = partition.held.get(record.offset);
    if (held === undefined || held.record !== record) {
      const detail = 'the record is no longer held: it was acknowledged, its lock expired, or it was delivered again';
      throw new KafkaError('INVALID_RECORD_STATE', detail, { about });
    }
    return { partition, held };
  }

  /** Whether the caller holds this record. */
  holds(record: ShareRecord): boolean {
    return ShareRecord.partitionOf(record).held.get(record.offset)?.record === record;
  }

  /** Every record that the caller holds. */
  *held(): Generator<ShareRecord, void, void> {
    for (const { held } of this.#partitions.values()) for (const { record } of held.values()) yield record;
  }

  drop(partition: SharePartition, offset: number): void {
    if (partition.held.delete(offset)) this.heldCount -= 1;
  }

  /** Applies a renewal result: the locks are extended, or lost if `lockedUntilMs` is undefined. */
  renewed(partition: SharePartition, firstOffset: number, lastOffset: number, lockedUntilMs: number | undefined): void {
    for (const [offset, held] of partition.held) {
      if (offset < firstOffset || offset > lastOffset) continue;
      if (lockedUntilMs === undefined) this.drop(partition, offset);
      else held.lockedUntilMs = lockedUntilMs;
    }
  }

  /** Drops records whose locks expired long ago, so that a caller that forgot them is not blocked indefinitely. */
  sweep(nowMs: number): void {
    if (this.heldCount === 0 || nowMs < this.#sweepAtMs) return;
    this.#sweepAtMs = nowMs + SWEEP_MS;
    for (const partition of this.#partitions.values()) {
      for (const [offset, { lockedUntilMs }] of partition.held) {
        if (lockedUntilMs + LOCK_GRACE_MS <= nowMs) this.drop(partition, offset);
      }
    }
  }

  /** Called at the end of a response. Backs off after consecutive responses without a readable record. */
  #onResponseEnd(session: ShareSession, nowMs: number): void {
    const delayMs = backoffDelayMs({ initialMs: 2, maxMs: MAX_UNREADABLE_BACKOFF_MS }, session.unreadableResponses);
    session.unreadableResponses += 1;
    session.backOffUntil(nowMs + delayMs);
  }

  #hold({ partition, session, generation, lockedUntilMs }: Buffered, record: ShareRecord): ShareRecord {
    session.unreadableResponses = 0;
    if (!partition.held.has(record.offset)) this.heldCount += 1;
    partition.held.set(record.offset, { record, nodeId: session.nodeId, generation, lockedUntilMs });
    return record;
  }
}

/** Returns the wire code of an acknowledgement type. Throws MISUSE for an unknown type. */
export function acknowledgeCodeOf(type: AcknowledgeType, record: ShareRecord): number {
  const number = Object.hasOwn(ACKNOWLEDGE, type) ? ACKNOWLEDGE[type] : ACKNOWLEDGE.gap;
  if (number !== ACKNOWLEDGE.gap) return number;
  throw new KafkaError('MISUSE', `invalid acknowledgement type: ${JSON.stringify(type) ?? String(type)}`, {
    about: aboutRecord(record),
    advice: "use 'accept', 'release', 'reject' or 'renew'",
  });
}

export function aboutRecord({ topic, partition, offset }: ShareRecord): string {
  return `topic ${topic}/${partition}, offset ${offset}`;
}

function advice(error: KafkaError): { advice?: string } {
  return error.advice === undefined ? {} : { advice: error.advice };
}
