import type { PartitionImage } from '@trunkline/broker-metadata';

/** The number of logs that are opened concurrently for requests. */
const REQUESTED_CONCURRENCY = 16;
/** Recovery syncs files, so the background leaves half of Node's four disk threads to the logs that are in use. */
const BACKGROUND_CONCURRENCY = 2;

/** A replica whose log has not been opened, and therefore not recovered, since the broker started. */
export class DeferredReplica {
  /** Whether a lookup has already asked for it. */
  isRequested = false;
  /** Called when the replica leaves {@link DeferredReplicas}, or when that stops. */
  readonly waiters: (() => void)[] = [];

  constructor(
    /** The newest state that has been applied. */
    public state: PartitionImage,
    /** Opens the log, and replaces this object with the outcome. Never rejects. */
    readonly open: (state: PartitionImage) => Promise<void>,
  ) {}
}

/**
 * Decides when the logs that were not opened at startup are opened. Requests go first, round-robin, so that one that
 * names thousands of partitions does not hold up the others. The rest is opened in the background.
 */
export class DeferredReplicas {
  readonly #waiting = new Set<DeferredReplica>();
  readonly #opening = new Map<DeferredReplica, Promise<void>>();
  /** The replicas that each waiting request still needs. */
  readonly #requests: DeferredReplica[][] = [];
  #opensInBackground = false;
  #isStopped = false;

  /** `onAllOpen` is called when the last replica has been opened. */
  constructor(private readonly onAllOpen: () => void) {}

  /** The number of replicas that wait or are being opened. */
  get size(): number {
    return this.#waiting.size + this.#opening.size;
  }

  add(replica: DeferredReplica): void {
    this.#waiting.add(replica);
  }

  /** Moves a replica ahead of the background work, without waiting for it. */
  prioritize(replica: DeferredReplica): void {
    if (replica.isRequested) return;
    replica.isRequested = true;
    void this.open([replica]);
  }

  /** Resolves when each replica is open, offline or cancelled, or when the broker shuts down. */
  async open(replicas: readonly DeferredReplica[]): Promise<void> {
    const pending = replicas.filter((one) => this.#opening.has(one) || (!this.#isStopped && this.#waiting.has(one)));
    const outcomes = pending.map(({ waiters }) => new Promise<void>((resolve) => waiters.push(resolve)));
    if (!this.#isStopped) this.#requests.push(pending.toReversed());
    this.#startMore();
    await Promise.all(outcomes);
  }

  /** Whether a replica's open has not started. */
  isWaiting(replica: DeferredReplica): boolean {
    return this.#waiting.has(replica);
  }

  /** Ensures that a replica is not opened from now on. Resolves when an open that had started has finished. */
  async cancel(replica: DeferredReplica): Promise<void> {
    if (this.#waiting.delete(replica)) notify(replica);
    await this.#opening.get(replica);
  }

  startBackground(): void {
    this.#opensInBackground = true;
    this.#startMore();
  }

  /** Releases the waiting requests and opens no further log. Resolves when the running opens have finished. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const replica of this.#waiting) notify(replica);
    await Promise.all(this.#opening.values());
  }

  #startMore(): void {
    while (!this.#isStopped && this.#opening.size < REQUESTED_CONCURRENCY) {
      const replica = this.#nextRequested() ?? this.#nextInBackground();
      if (replica === undefined) return;
      this.#waiting.delete(replica);
      this.#opening.set(replica, this.#run(replica));
    }
  }

  async #run(replica: DeferredReplica): Promise<void> {
    await replica.open(replica.state);
    this.#opening.delete(replica);
    notify(replica);
    if (this.size === 0) this.onAllOpen();
    this.#startMore();
  }

  #nextRequested(): DeferredReplica | undefined {
    for (let request = this.#requests.shift(); request !== undefined; request = this.#requests.shift()) {
      let replica = request.pop();
      while (replica !== undefined && !this.#waiting.has(replica)) replica = request.pop();
      if (request.length > 0) this.#requests.push(request);
      if (replica !== undefined) return replica;
    }
    return undefined;
  }

  #nextInBackground(): DeferredReplica | undefined {
    if (!this.#opensInBackground || this.#opening.size >= BACKGROUND_CONCURRENCY) return undefined;
    return this.#waiting.values().next().value;
  }
}

function notify({ waiters }: DeferredReplica): void {
  for (const resolve of waiters.splice(0)) resolve();
}
