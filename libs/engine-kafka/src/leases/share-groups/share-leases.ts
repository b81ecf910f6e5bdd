import type {
  ClaimRequest,
  LeaseDispatcher,
  LeaseSource,
  Settlement,
  SubscriptionOptions,
} from '@trunkline/bus/engine';
import {
  type AcknowledgeResult,
  type AcknowledgeType,
  type Cluster,
  KafkaError,
  ShareConsumer,
  type ShareRecord,
  nameOfPartition,
} from '@trunkline/kafka-client';
import { sleep } from '@trunkline/kernel';
import { asTrunklineError } from '../../errors.js';
import type { KafkaSettings } from '../../options.js';
import type { Publisher } from '../../publisher.js';
import { ParkedJobs } from './parked-jobs.js';
import type { ShareGroupLimits } from './setup.js';
import { type ShareJob, canRelease, isNearDeliveryLimit, shareJobOf } from './share-job.js';

export interface ShareLeasesOptions {
  readonly cluster: Cluster;
  readonly settings: KafkaSettings;
  readonly publisher: Pick<Publisher, 'publish'>;
  readonly group: string;
  readonly options: SubscriptionOptions;
  readonly limits: ShareGroupLimits;
  /** Receives the jobs and wake-ups that the member reports between the dispatcher's calls. */
  readonly sink: Pick<LeaseDispatcher<ShareJob>, 'offer' | 'wake'>;
}

/**
 * Fetches wait only briefly, because acknowledgements queue after a fetch, and the leaders are polled one after the
 * other.
 */
const FETCH_WAIT_MS_MAX = 200;
const READY_POLL_MS = 20;
const RECORDS_MAX = 500;
/** The most records that a member holds: the dispatcher's leases at the highest concurrency, plus the delayed jobs. */
const HELD_MAX = 20_000;

/**
 * Leases unordered jobs from one of Kafka's share groups.
 *
 * Kafka cannot delay a record or store its attempt, and it discards one after a few deliveries. A job that needs any of
 * that is replaced: a copy with its state is appended to the topic, and then the original is accepted.
 */
export class ShareLeases implements LeaseSource<ShareJob> {
  readonly #consumer: ShareConsumer;
  readonly #parked: ParkedJobs;
  /** By partition, the highest offset at which this member has seen a job that is not a copy. */
  readonly #newest = new Map<string, number>();
  /** By partition, the highest offset at which this member has seen any job, including copies. */
  readonly #furthest = new Map<string, number>();
  /** The jobs that the dispatcher holds, with the monotonic time at which it got them. */
  readonly #dispatched = new Map<ShareJob, number>();
  #unreadable: KafkaError | undefined;
  #wasFull = false;
  #isClosed = false;

  constructor(private readonly deps: ShareLeasesOptions) {
    const { cluster, settings, publisher, group, options, sink } = deps;
    this.#consumer = new ShareConsumer(cluster, {
      groupId: group,
      acknowledgementMode: 'explicit',
      acquireMode: 'record_limit',
      maxPollRecords: RECORDS_MAX,
      maxInFlightRecords: HELD_MAX,
      fetchMaxWaitMs: Math.min(settings.fetchWaitMs, FETCH_WAIT_MS_MAX),
      requestTimeoutMs: settings.sessionTimeoutMs,
      commitTimeoutMs: settings.sessionTimeoutMs,
    });
    this.#parked = new ParkedJobs({
      cluster,
      lockMs: () => this.leaseMs,
      publish: (message) => publisher.publish([message]),
      accept: ({ record }) => {
        if (this.#acknowledge(record, 'accept')) this.#consumer.commit().catch(() => {});
      },
      renew: (jobs) => this.renew(jobs),
      due: (job, renewedMs) => sink.offer(this.#dispatch([job]), renewedMs),
    });
    this.#consumer.subscribe(options.channels);
  }

  get leaseMs(): number {
    return this.#consumer.acquisitionLockTimeoutMs ?? this.deps.limits.lockMs;
  }

  /** Why the member cannot consume at the moment. */
  get lastError(): string | undefined {
    const error = this.#unreadable ?? this.#consumer.failure;
    return this.#parked.copyError ?? (error && asTrunklineError(error).detail);
  }

  /**
   * How long a job has blocked its partition. Kafka delivers only a window of records from the oldest unfinished one
   * on, so a long job can block later ones. Delayed retries that fill the window do so too, and copying them again
   * would only fill it with the copies.
   */
  get stalledMs(): number {
    const nowMs = this.deps.cluster.ports.clock.monotonicMs();
    const isBlocking = (job: ShareJob): boolean => this.#isFarBehind(job, this.#furthest);
    let oldestMs = Math.min(nowMs, this.#parked.sinceMs(isBlocking));
    for (const [job, sinceMs] of this.#dispatched) if (isBlocking(job)) oldestMs = Math.min(oldestMs, sinceMs);
    return nowMs - oldestMs;
  }

  /** Waits only until the member has joined, because the group's start offsets were set before. */
  async ready(): Promise<void> {
    while (!this.#consumer.hasJoined && !this.#isClosed) {
      const error = this.#consumer.lastError;
      if (error?.retriable === false) throw error;
      await sleep(this.deps.cluster, READY_POLL_MS);
    }
  }

  /** Kafka does not say whether more records are available, so this is a guess from the latest fetch. */
  hasAvailable(): boolean {
    return this.#wasFull;
  }

  async claim({ count }: ClaimRequest): Promise<readonly ShareJob[]> {
    // Each further delivery would bring a job that cannot be read or copied closer to Kafka's limit.
    if (this.#unreadable !== undefined || this.#parked.copyError !== undefined) return [];
    const records = await this.#poll(count);
    this.#wasFull = records.length >= Math.min(count, RECORDS_MAX);
    const nowMs = this.deps.cluster.ports.clock.nowMs();
    const runnable: ShareJob[] = [];
    const copies: Promise<void>[] = [];
    for (const job of records.map(shareJobOf)) {
      const name = nameOfPartition(job.record);
      if (job.record.deliveryCount === 1) this.#furthest.set(name, job.record.offset);
      if (!job.isCopy && job.record.deliveryCount === 1) this.#newest.set(name, job.record.offset);
      if (isNearDeliveryLimit(job)) copies.push(this.#parked.replace(job, job.state));
      else if ((job.state.dueMs ?? 0) > nowMs) this.#parked.delay(job);
      else runnable.push(job);
    }
    if (records.length > 0 && this.#parked.size > 0) void this.#parked.replaceAll((job) => this.#isFarBehind(job));
    await Promise.all(copies); // A job that crashes the process must not interrupt them.
    this.deps.sink.wake();
    return this.#dispatch(runnable);
  }

  async settle(settlements: readonly Settlement<ShareJob>[]): Promise<void> {
    const nowMs = this.deps.cluster.ports.clock.nowMs();
    const copies: Promise<void>[] = [];
    for (const settlement of settlements) {
      const { lease: job, kind } = settlement;
      // A job that an earlier call has settled is skipped. An expiry needs no request, because Kafka counts expired
      // locks itself.
      if (!this.#dispatched.delete(job) || kind === 'expire') continue;
      if (settlement.kind === 'release' && settlement.delayMs !== undefined) {
        copies.push(this.#parked.replace(job, { ...job.state, dueMs: nowMs + settlement.delayMs }));
      } else if (kind === 'accept' || (kind === 'release' && canRelease(job))) this.#acknowledge(job.record, kind);
      else if (settlement.kind === 'retry') {
        const { attempt, failures, delayMs } = settlement;
        copies.push(this.#parked.replace(job, { ...job.state, attempt, failures, crashes: 0, dueMs: nowMs + delayMs }));
      } else copies.push(this.#parked.replace(job, job.state));
    }
    await Promise.all([...copies, this.#consumer.commit()]);
  }

  async renew(jobs: readonly ShareJob[]): Promise<readonly ShareJob[]> {
    const sent = new Set(jobs.filter(({ record }) => this.#acknowledge(record, 'renew')));
    const failed = (await this.#consumer.commit()).filter(({ error }) => error !== undefined);
    const lost = jobs.filter((job) => !sent.has(job) || failed.some((result) => covers(result, job.record)));
    for (const job of lost) this.#dispatched.delete(job);
    return lost;
  }

  /**
   * Replaces the parked jobs by copies first. Closing the share session would release them, which the next member to
   * get them would count as a crash. Never rejects.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#parked.replaceAll(() => true);
    this.#parked.close();
    await this.#consumer.close();
  }

  async #poll(maxRecords: number): Promise<readonly ShareRecord[]> {
    try {
      return await this.#consumer.poll(this.#consumer.settings.fetchMaxWaitMs, { maxRecords });
    } catch (reason) {
      if (!(reason instanceof KafkaError) || this.#isClosed) return [];
      if (reason.is('CORRUPT_MESSAGE', 'UNSUPPORTED_COMPRESSION_TYPE', 'INVALID_RECORD')) this.#unreadable = reason;
      // A rejected heartbeat ends the membership, but the permission may be restored.
      else if (!this.#consumer.hasJoined) this.#consumer.subscribe(this.deps.options.channels);
      throw asTrunklineError(reason);
    }
  }

  #dispatch(jobs: readonly ShareJob[]): readonly ShareJob[] {
    const nowMs = this.deps.cluster.ports.clock.monotonicMs();
    for (const job of jobs) this.#dispatched.set(job, nowMs);
    return jobs;
  }

  #isFarBehind({ record }: ShareJob, offsets = this.#newest): boolean {
    return (offsets.get(nameOfPartition(record)) ?? 0) - record.offset >= this.deps.limits.recordLocks / 2;
  }

  /** Returns false if the record is no longer held. */
  #acknowledge(record: ShareRecord, type: AcknowledgeType): boolean {
    try {
      this.#consumer.acknowledge(record, type);
      return true;
    } catch (reason) {
      if (reason instanceof KafkaError && reason.is('INVALID_RECORD_STATE', 'MISUSE', 'CLOSED')) return false;
      throw reason;
    }
  }
}

function covers({ topic, partition, ranges }: AcknowledgeResult, record: ShareRecord): boolean {
  if (topic !== record.topic || partition !== record.partition) return false;
  return ranges.some(({ firstOffset, lastOffset }) => firstOffset <= record.offset && record.offset <= lastOffset);
}
