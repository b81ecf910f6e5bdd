import { type BackoffPolicy, type Crc32c, NumberMap, type Uuid, backoffDelayMs } from '@trunkline/kernel';
import {
  type Decoded,
  type Encodable,
  LEASE_LIMITS,
  type LeaseFetch,
  packOffsets,
  unpackOffsets,
} from '@trunkline/protocol';
import { RecordCursor, batchesIn } from '@trunkline/records';
import { KafkaError } from '../../error.js';
import { LeasedRecord } from './leased-record.js';

export type PartitionRequest = Encodable<(typeof LeaseFetch)['request']>['topics'][number]['partitions'][number];
export type PartitionResponse = Decoded<(typeof LeaseFetch)['response']>['topics'][number]['partitions'][number];

/** The end of a lease, until the broker has confirmed it. */
export interface LeaseAcknowledgement {
  readonly record: LeasedRecord;
  readonly kind: 'accept' | 'release' | 'giveBack';
  readonly delayMs: number;
  readonly state: Uint8Array | null;
  /** Whether an earlier request may have applied it. A rejection then does not mean that the lease was lost. */
  isRepeated: boolean;
}

/** A partition's part of a request in flight. */
export interface SentPartition {
  readonly partition: LeasedPartition;
  readonly body: PartitionRequest;
  readonly acknowledgements: readonly LeaseAcknowledgement[];
}

const BACKOFF: BackoffPolicy = { initialMs: 10, maxMs: 500 };
/** A member gives up its leases a little early, because the broker's clock may run faster than its own. */
const TRUSTED_LEASE_SHARE = 0.97;
const NONE: readonly never[] = [];

/**
 * A member's leases in one partition. It is a pure state machine.
 *
 * After any failure the member attaches again: it tells the leader what it holds, and repeats its unconfirmed
 * acknowledgements. Responses to earlier attachments are ignored.
 */
export class LeasedPartition {
  readonly held = new NumberMap<LeasedRecord>();
  phase: 'detached' | 'attaching' | 'attached' = 'detached';
  /** The leader according to the metadata; -1 if there is none. */
  nodeId = -1;
  /** When the latest request that proved the leases valid was sent. They last `leaseMs` from then. */
  confirmedAtMs = -Infinity;
  /** A renewal is due while `confirmedAtMs` is before this time. */
  confirmAfterMs = -Infinity;
  retryAtMs = 0;
  failure: { readonly error: KafkaError; readonly sinceMs: number } | undefined;
  hasMore = false;
  backlog = 0;
  /** Acknowledgements are confirmed in order, so two counts tell whether a given one is. */
  acknowledgedCount = 0;
  confirmedCount = 0;
  #epoch = 0;
  #failures = 0;
  #queued: LeaseAcknowledgement[] = [];
  #inFlight: SentPartition[] = [];

  constructor(
    readonly topic: string,
    readonly topicId: Uuid,
    readonly partition: number,
    private readonly leaseMs: number,
  ) {}

  get hasQueued(): boolean {
    return this.#queued.length > 0;
  }

  get expiresAtMs(): number {
    return this.held.size === 0 ? Infinity : this.confirmedAtMs + this.leaseMs * TRUSTED_LEASE_SHARE;
  }

  /** When the next attachment or renewal must be sent. */
  get dueAtMs(): number {
    if (this.phase === 'detached') return this.retryAtMs;
    if (this.phase === 'attaching' || this.#inFlight.some(({ body }) => body.renew)) return Infinity;
    return this.confirmedAtMs < this.confirmAfterMs ? -Infinity : this.confirmedAtMs + this.leaseMs / 3;
  }

  /** Returns false if the member does not hold the record. */
  acknowledge(
    record: LeasedRecord,
    kind: LeaseAcknowledgement['kind'],
    delayMs: number,
    state: Uint8Array | null,
  ): boolean {
    if (this.held.get(record.offset) !== record) return false;
    this.held.delete(record.offset);
    this.#queued.push({ record, kind, delayMs, state, isRepeated: false });
    this.acknowledgedCount += 1;
    return true;
  }

  /** Builds its part of a request, and marks it as sent. */
  send(nowMs: number): SentPartition {
    const acknowledgements = this.#queued;
    this.#queued = [];
    const accepted: number[] = [];
    const givenBack: number[] = [];
    const released: PartitionRequest['released'][number][] = [];
    for (const {
      record: { offset },
      kind,
      delayMs,
      state,
    } of acknowledgements) {
      if (kind === 'release') released.push({ offset, delayMs, state });
      else (kind === 'accept' ? accepted : givenBack).push(offset);
    }
    const attaches = this.phase === 'detached';
    const body = {
      partition: this.partition,
      attachEpoch: this.#epoch,
      held: attaches
        ? packOffsets([...this.held.keys(), ...acknowledgements.map(({ record }) => record.offset)])
        : null,
      renew: attaches || acknowledgements.length > 0 || this.dueAtMs <= nowMs,
      accepted: packOffsets(accepted),
      givenBack: packOffsets(givenBack),
      released,
    };
    if (attaches) this.phase = 'attaching';
    const sent = { partition: this, body, acknowledgements };
    this.#inFlight.push(sent);
    return sent;
  }

  /** Whether the response to this part still matters. */
  expects(sent: SentPartition): boolean {
    return this.#inFlight[0] === sent;
  }

  /** Whether this part belongs to the current attachment and has no response yet. */
  isInFlight(sent: SentPartition): boolean {
    return this.#inFlight.includes(sent);
  }

  /** Applies a response without an error. Throws if it is malformed, before anything changes. */
  succeeded(
    response: PartitionResponse,
    sentAtMs: number,
    crc32c: Crc32c,
  ): { readonly acquired: readonly LeasedRecord[]; readonly lost: readonly LeasedRecord[] } {
    const notHeld = unpackOffsets(response.notHeld, 2 * LEASE_LIMITS.heldRecordsMax);
    const acquired = response.records.length === 0 ? NONE : this.#recordsOf(response, crc32c);
    const { body, acknowledgements } = this.#inFlight.shift()!;
    const lost = notHeld.length === 0 ? NONE : this.#takeLost(new Set(notHeld), acknowledgements);
    for (const record of acquired) this.held.set(record.offset, record);
    if (body.renew || acquired.length > 0) this.confirmedAtMs = sentAtMs;
    this.confirmedCount += acknowledgements.length;
    this.phase = 'attached';
    this.hasMore = response.hasMore;
    this.backlog = Number(response.backlog);
    this.failure = undefined;
    this.#failures = 0;
    return { acquired, lost };
  }

  failed(error: KafkaError, nowMs: number): void {
    this.detach();
    this.failure = { error, sinceMs: this.failure?.sinceMs ?? nowMs };
    this.retryAtMs = nowMs + backoffDelayMs(BACKOFF, ++this.#failures);
  }

  detach(): void {
    const unconfirmed = this.#inFlight.flatMap(({ acknowledgements }) => acknowledgements);
    for (const acknowledgement of unconfirmed) acknowledgement.isRepeated = true;
    this.#queued = unconfirmed.concat(this.#queued);
    this.#inFlight = [];
    this.#epoch += 1;
    this.phase = 'detached';
    this.retryAtMs = 0;
    this.hasMore = false;
  }

  /** Gives up every lease, and returns the records. Acknowledgements are still sent, because the broker decides. */
  expire(): readonly LeasedRecord[] {
    const lost = this.held.values().sort((left, right) => left.offset - right.offset);
    this.held.clear();
    this.detach();
    return lost;
  }

  /** Like {@link expire}, for a partition that no longer exists. */
  abandon(): readonly LeasedRecord[] {
    const lost = this.expire();
    this.#queued = [];
    this.confirmedCount = this.acknowledgedCount;
    return lost;
  }

  #takeLost(notHeld: ReadonlySet<number>, acknowledgements: readonly LeaseAcknowledgement[]): LeasedRecord[] {
    const isLost = ({ record }: LeaseAcknowledgement): boolean => notHeld.has(record.offset);
    const lost = acknowledgements.filter((one) => isLost(one) && !one.isRepeated).map(({ record }) => record);
    for (const offset of notHeld) {
      const record = this.held.get(offset);
      if (record !== undefined) lost.push(record);
      this.held.delete(offset);
    }
    // These were acknowledged during the attachment. Sent later, they could apply to a new lease of the same record.
    const queuedCount = this.#queued.length;
    for (const { record } of this.#queued.filter(isLost)) lost.push(record);
    this.#queued = this.#queued.filter((one) => !isLost(one));
    this.confirmedCount += queuedCount - this.#queued.length;
    return lost;
  }

  #recordsOf(
    { records: bytes, details, firstFencingToken }: PartitionResponse,
    crc32c: Crc32c,
  ): readonly LeasedRecord[] {
    const records: LeasedRecord[] = [];
    const firstToken = Number(firstFencingToken);
    let [detailsAt, previous] = [0, -1];
    let detailsOffset = Number(details[0]?.offset ?? -1);
    for (const batch of batchesIn(bytes)) {
      if (!batch.checksumHolds(crc32c)) throw new KafkaError('CORRUPT_MESSAGE', 'batch checksum mismatch');
      for (
        const cursor = new RecordCursor(batch, batch.recordBytes(undefined));
        cursor.next();
        previous = cursor.offset
      ) {
        if (cursor.offset <= previous) throw new KafkaError('PROTOCOL_VIOLATION', 'leased records are out of order');
        const record = new LeasedRecord(this.topic, this.partition, cursor);
        if (firstToken > 0) record.fencingToken = firstToken + records.length;
        records.push(record);
        if (record.offset !== detailsOffset) continue;
        ({ lostCount: record.lostCount, state: record.state } = details[detailsAt++]!);
        detailsOffset = Number(details[detailsAt]?.offset ?? -1);
      }
    }
    return records;
  }
}
