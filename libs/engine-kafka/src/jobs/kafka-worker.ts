import {
  type JobDemand,
  type JobSettlement,
  type JobWorker,
  type JobWorkerOptions,
  type LeaseReference,
  TrunklineError,
} from '@trunkline/bus/engine';
import {
  type ClaimOutcome,
  type JobClient,
  JobMembership,
  JobPartitionClient,
  KafkaError,
} from '@trunkline/kafka-client';
import { DEFAULT_LEASE_MS, leaseTimes } from '@trunkline/job-store';
import { isCutOff } from '../unreachable-leaders.js';
import { OtherPartitions } from './other-partitions.js';
import { rethrow } from './store-errors.js';

/** Passed to `abort`, which would otherwise create an exception with a stack trace. */
const INTERRUPTED = 'the claim was interrupted';

/**
 * A worker of the broker's job store. Its claims long-poll partition 0, and alternate with claims from any other
 * partitions that have jobs.
 */
export class KafkaWorker implements JobWorker {
  readonly leaseMs: number;
  readonly graceMs: number;
  readonly #first: JobMembership;
  readonly #others: OtherPartitions;
  /** Ends the claim that waits in partition 0. */
  #waiting: AbortController | undefined;
  /** For each partition whose settlements keep failing, when the first failed one was sent. */
  readonly #unsettledSinceMs = new Map<number, number>();
  #isFirstNext = true;
  #closed: Promise<void> | undefined;

  constructor(
    private readonly client: JobClient,
    private readonly topic: string,
    { leaseMs = DEFAULT_LEASE_MS, retention, onRevoked }: JobWorkerOptions,
    private readonly onClosed: () => void,
  ) {
    const times = leaseTimes(leaseMs, client.options.leaseMs);
    const join = (partition: number): JobMembership =>
      new JobMembership(client, {
        topic,
        partition,
        times,
        retention,
        onRevoked: (token) => onRevoked(partition, token),
      });
    this.leaseMs = times.leaseMs;
    this.graceMs = times.graceMs;
    this.#first = join(0);
    this.#others = new OtherPartitions(client.cluster, topic, join, this.#interrupt);
  }

  joined(): Promise<void> {
    return this.#first.joined(this.client.options.timeoutMs);
  }

  async claim(demand: JobDemand, signal: AbortSignal): Promise<ClaimOutcome> {
    if (this.#closed !== undefined) throw new TrunklineError('CLOSED', `the worker of ${this.topic} is closed`);
    signal.addEventListener('abort', this.#interrupt);
    try {
      for (;;) {
        const outcome = await this.#claimNext(demand, signal);
        if (outcome.jobs.length === 0 && signal.aborted && this.#closed === undefined) this.#throwIfCutOff();
        if (outcome.jobs.length > 0 || signal.aborted || this.#closed !== undefined || demand.count < 1) return outcome;
        this.#others.throwFailure();
      }
    } catch (reason) {
      return rethrow(reason);
    } finally {
      signal.removeEventListener('abort', this.#interrupt);
    }
  }

  async settle(settlements: readonly (JobSettlement & LeaseReference)[]): Promise<void> {
    const calls = this.#byPartition(settlements).map(([client, own]) =>
      this.#others.isEmpty ? client.settle(own) : this.#settleUnlessCutOff(client, own),
    );
    await Promise.all(calls).catch(rethrow);
  }

  async renew(leases: readonly LeaseReference[]): ReturnType<JobWorker['renew']> {
    const renewals = this.#byPartition(leases).map(async ([client, own]) => {
      const tokens = own.map(({ token }) => token);
      const {
        lost,
        revoked,
        blocking = [],
      } = await client.renew(tokens).catch((reason: unknown) => {
        // Rejecting would also end the leases of the other partitions.
        if (own.length < leases.length && this.#isCutOff(client.partition))
          return { lost: tokens, revoked: [], blocking: [] };
        throw reason;
      });
      const reference = (token: number): LeaseReference => ({ partition: client.partition, token });
      return { lost: lost.map(reference), revoked: revoked.map(reference), blocking: blocking.map(reference) };
    });
    const all = await Promise.all(renewals).catch(rethrow);
    const blocking = all.flatMap((each) => each.blocking);
    return {
      lost: all.flatMap(({ lost }) => lost),
      revoked: all.flatMap(({ revoked }) => revoked),
      ...(blocking.length > 0 && { blocking }),
    };
  }

  progress({ partition, token }: LeaseReference, progress: string): Promise<void> {
    return this.#clientOf(partition).progress(token, progress).catch(rethrow);
  }

  checkpoint({ partition, token }: LeaseReference, checkpoint: string): Promise<boolean> {
    return this.#clientOf(partition).checkpoint(token, checkpoint).catch(rethrow);
  }

  emit(
    { partition, token }: LeaseReference,
    index: number,
    items: readonly Uint8Array[],
  ): ReturnType<JobWorker['emit']> {
    return this.#clientOf(partition).emit(token, index, items).catch(rethrow);
  }

  mark({ partition, token }: LeaseReference, state: Parameters<JobWorker['mark']>[1]): Promise<boolean> {
    return this.#clientOf(partition).mark(token, state).catch(rethrow);
  }

  adopt({ partition, token }: LeaseReference, id: string): Promise<boolean> {
    return this.#clientOf(partition).adopt(token, id).catch(rethrow);
  }

  close(): Promise<void> {
    this.#closed ??= Promise.all([this.#first.close(), this.#others.close()]).then(this.onClosed);
    this.#interrupt();
    return this.#closed;
  }

  #claimNext(demand: JobDemand, signal: AbortSignal): Promise<ClaimOutcome> {
    const others = this.#others;
    others.watch(demand);
    const isFirst = !others.haveJobs || (this.#isFirstNext && !this.#isCutOff(0));
    this.#isFirstNext = !isFirst;
    if (!isFirst) return others.claim(demand, signal);
    if (this.#waiting === undefined || this.#waiting.signal.aborted) this.#waiting = new AbortController();
    return this.#first.claim(demand, !others.needAttention, signal.aborted ? signal : this.#waiting.signal);
  }

  #isCutOff(partition: number): boolean {
    return isCutOff(this.client.cluster, this.topic, partition);
  }

  /**
   * Throws if the leader of one of several partitions is unreachable. The bus would take an empty claim for a recovery,
   * and confirm that with a request to every partition.
   */
  #throwIfCutOff(): void {
    const partitions = this.client.cluster.image.topics.get(this.topic)?.partitions ?? [];
    const cutOff = this.#others.isEmpty ? undefined : partitions.find(({ partition }) => this.#isCutOff(partition));
    if (cutOff === undefined) return;
    const detail = `broker ${cutOff.leader}, the leader of ${this.topic}/${cutOff.partition}, is unreachable`;
    throw new TrunklineError('ENGINE_UNAVAILABLE', detail);
  }

  /**
   * Settles the jobs of one partition. The bus sends one batch of settlements at a time, so a partition whose leader
   * stays unreachable must not block the batch. After the grace period, that partition's settlements are retried in the
   * background. Their number is bounded, because the partition grants no further leases.
   */
  async #settleUnlessCutOff(client: JobPartitionClient, settlements: readonly JobSettlement[]): Promise<void> {
    const { cluster } = this.client;
    const { partition } = client;
    const startedMs = cluster.ports.clock.monotonicMs();
    const sinceMs = this.#unsettledSinceMs.get(partition) ?? startedMs;
    const timeoutMs = this.#isCutOff(partition) ? sinceMs + this.graceMs - startedMs : this.graceMs;
    try {
      if (timeoutMs > 0) {
        await client.settle(settlements, timeoutMs);
        this.#unsettledSinceMs.delete(partition);
        return;
      }
    } catch (reason) {
      this.#unsettledSinceMs.set(partition, sinceMs);
      if (!this.#isCutOff(partition) || !(reason instanceof KafkaError && reason.retriable)) throw reason;
    }
    client.settle(settlements, Infinity).catch(() => {}); // The jobs then run again, which is logged.
  }

  readonly #interrupt = (): void => this.#waiting?.abort(INTERRUPTED);

  #byPartition<T extends LeaseReference>(items: readonly T[]): (readonly [JobPartitionClient, readonly T[]])[] {
    if (items.every(({ partition }) => partition === 0)) return [[this.#clientOf(0), items]];
    const partitions = new Set(items.map(({ partition }) => partition));
    return Array.from(partitions, (index) => [
      this.#clientOf(index),
      items.filter(({ partition }) => partition === index),
    ]);
  }

  #clientOf(partition: number): JobPartitionClient {
    return new JobPartitionClient(this.client, this.topic, partition);
  }
}
