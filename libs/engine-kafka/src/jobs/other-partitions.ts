import type { JobDemand } from '@trunkline/bus/engine';
import type { ClaimOutcome, Cluster, JobMembership } from '@trunkline/kafka-client';

/**
 * A worker's partitions other than partition 0. Only one claim at a time may lease jobs, or the worker would get more
 * than it requested. Each of these partitions is therefore watched with a claim for zero jobs, which returns when jobs
 * are available.
 */
export class OtherPartitions {
  /** The worker's memberships. Index 0 is partition 1. */
  readonly #all: JobMembership[] = [];
  /** The partitions that may have jobs, in round-robin order. The others are watched or idle. */
  readonly #ready = new Set<JobMembership>();
  readonly #watched = new Map<JobMembership, { readonly kindsKey: string; readonly abort: AbortController }>();
  readonly #unsubscribe: () => void;
  #failure: { readonly reason: unknown } | undefined;
  #isClosed = false;

  /** `onChange` is called when `watch` has work to do, or `needAttention` may have become true. */
  constructor(
    private readonly cluster: Cluster,
    private readonly topic: string,
    private readonly join: (partition: number) => JobMembership,
    private readonly onChange: () => void,
  ) {
    this.#unsubscribe = cluster.onImage(() => (this.#count() === this.#all.length ? undefined : onChange()));
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  get haveJobs(): boolean {
    return this.#ready.size > 0;
  }

  /** Whether there are jobs or a failure here, so that the worker must not long-poll partition 0. */
  get needAttention(): boolean {
    return this.haveJobs || this.#failure !== undefined;
  }

  /** Follows the topic's partitions, and watches those that are not known to have jobs. */
  watch(demand: JobDemand): void {
    const count = this.#count();
    if (this.#isClosed || (count === 0 && this.#all.length === 0)) return;
    while (this.#all.length < count) this.#all.push(this.join(this.#all.length + 1));
    // A topic that was deleted and created again may have fewer partitions.
    for (const removed of this.#all.splice(count)) {
      this.#ready.delete(removed);
      void removed.close();
    }
    const kindsKey = JSON.stringify([demand.kinds ?? [''], demand.takesInternal === true]);
    for (const membership of this.#all) {
      const watched = this.#watched.get(membership);
      if (watched !== undefined && watched.kindsKey !== kindsKey) watched.abort.abort();
      else if (watched === undefined && !this.#ready.has(membership)) void this.#watch(membership, demand, kindsKey);
    }
  }

  /** Claims from the next partition that may have jobs, without waiting. */
  async claim(demand: JobDemand, signal: AbortSignal): Promise<ClaimOutcome> {
    const membership = this.#ready.values().next().value!;
    this.#ready.delete(membership);
    const outcome = await membership.claim(demand, false, signal);
    if (outcome.jobs.length > 0) this.#ready.add(membership);
    return outcome;
  }

  /** Throws the latest failure of a watch, once. */
  throwFailure(): void {
    const failure = this.#failure;
    this.#failure = undefined;
    if (failure !== undefined) throw failure.reason;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#unsubscribe();
    await Promise.all(this.#all.map((membership) => membership.close()));
  }

  async #watch(membership: JobMembership, demand: JobDemand, kindsKey: string): Promise<void> {
    const abort = new AbortController();
    this.#watched.set(membership, { kindsKey, abort });
    try {
      const { isAvailable } = await membership.claim({ ...demand, count: 0 }, true, abort.signal);
      if (isAvailable && this.#all.includes(membership)) this.#ready.add(membership);
    } catch (reason) {
      this.#failure = { reason };
    }
    this.#watched.delete(membership);
    this.onChange();
  }

  #count(): number {
    return Math.max(0, (this.cluster.image.topics.get(this.topic)?.partitions.length ?? 0) - 1);
  }
}
