import type { Clock } from '@trunkline/kernel';
import type {
  BusEngine,
  Deliver,
  EngineCapabilities,
  Subscription,
  SubscriptionOptions,
  SubscriptionStatus,
} from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import { subscribeTo, waitAtMost } from '../core/waiting.js';
import { InboxReaders } from './inbox-readers.js';

/** The options of an {@link InboxPartition}. */
export interface InboxPartitionOptions {
  readonly engine: Pick<BusEngine, 'capabilities' | 'subscribe'>;
  readonly clock: Clock;
  readonly channel: string;
  /** The partition to read, if the channel has it and this process can reach it. */
  readonly preferred: number;
  readonly subscription: Pick<SubscriptionOptions, 'order' | 'concurrency'>;
  /** Creates the channel if it is missing. */
  readonly createChannel: () => Promise<void>;
  readonly deliver: Deliver;
  /** The correlation ids of the requests that wait for a reply. */
  readonly pendingIds: () => Iterable<string>;
}

const CUT_OFF_CHECK_MS = 250;
const ignore = (): void => {};

/**
 * The partition of a reply channel that one process reads. It reads from the latest offset and in no group, so a start,
 * stop or rebalance of another process loses no reply. If the process is cut from the partition, the next request moves
 * it to another, and the former one is read until the requests that named it have ended.
 */
export class InboxPartition {
  /** The partition that a request must name. It is valid only once `open` has resolved. */
  index: number;
  /** Why the latest attempt to open failed, until one succeeds. */
  failure: TrunklineError | undefined;
  readonly #readers = new InboxReaders();
  /** 0 if the engine does not report it. */
  #partitionCount = 0;
  /** Read when the partition opens, because `capabilities` may be computed on each access. */
  #isCutOff: EngineCapabilities['isCutOff'];
  #opening: Promise<void> | undefined;
  #isReady = false;
  readonly #closed = new AbortController();

  constructor(private readonly options: InboxPartitionOptions) {
    this.index = options.preferred;
  }

  /** Call before each request. Resolves once replies are being received, and returns undefined if they already are. */
  open(): Promise<void> | undefined {
    if (this.#isReady) {
      if (this.#closed.signal.aborted || this.#reachableFrom(this.index) === this.index) return undefined;
      this.#isReady = false;
      this.#opening = undefined;
    }
    this.#opening ??= this.#open();
    return this.#opening;
  }

  get isOpened(): boolean {
    return this.#opening !== undefined || this.failure !== undefined;
  }

  /** Call when a request has ended. */
  forget(id: string): void {
    this.#readers.forget(id);
  }

  /** Undefined until a partition is being read. */
  status(): SubscriptionStatus | undefined {
    return this.#readers.status();
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#readers.close({ isFinal: true });
  }

  async #open(): Promise<void> {
    const { engine, channel, createChannel, pendingIds } = this.options;
    try {
      await createChannel();
      this.#isCutOff = engine.capabilities.isCutOff;
      const count = (this.#partitionCount = (await engine.capabilities.partitionCount?.(channel)) ?? 0);
      let partition = count > 0 ? this.index % count : this.index; // An existing channel may have fewer partitions.
      let subscription: Subscription | undefined;
      while (subscription === undefined) {
        partition = this.#reachableFrom(partition);
        subscription = this.#readers.of(partition) ?? (await this.#subscribe(partition));
      }
      this.#readers.use(partition, subscription, pendingIds());
      this.index = partition;
      this.#isReady = true;
      this.failure = undefined;
    } catch (reason) {
      this.failure = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      this.#opening = undefined; // The next request tries again.
      throw this.failure;
    }
  }

  /** Resolves with undefined if the partition is cut off meanwhile, and another is not. */
  async #subscribe(partition: number): Promise<Subscription | undefined> {
    const { engine, clock, channel, subscription, deliver } = this.options;
    const subscribing = subscribeTo(
      engine,
      {
        ...subscription,
        channels: [channel],
        mode: { kind: 'broadcast', partition },
        from: 'latest',
        signal: this.#closed.signal,
        recreated: () => void this.#reopenIfShrunk().catch(ignore), // `failure` reports it.
      },
      deliver,
    );
    if (this.#isCutOff === undefined) return await subscribing;
    const settled = subscribing.then(ignore, ignore);
    while (!(await waitAtMost(clock, CUT_OFF_CHECK_MS, settled))) {
      if (this.#reachableFrom(partition) === partition) continue;
      subscribing.then((unused) => unused.close(0)).catch(ignore);
      return undefined;
    }
    return await subscribing;
  }

  /** The first partition from `preferred` on that is not cut off, or `preferred` if all are. */
  #reachableFrom(preferred: number): number {
    const isCutOff = this.#isCutOff;
    if (isCutOff === undefined) return preferred;
    for (let step = 0; step < this.#partitionCount; step++) {
      const partition = (preferred + step) % this.#partitionCount;
      if (!isCutOff(this.options.channel, partition)) return partition;
    }
    return preferred;
  }

  /** A re-created channel may lack the partition that this process reads. */
  async #reopenIfShrunk(): Promise<void> {
    const { engine, channel } = this.options;
    const count = (await engine.capabilities.partitionCount?.(channel)) ?? 0;
    if (count === 0) return;
    this.#partitionCount = count;
    if (this.index < count || !this.#isReady || this.#closed.signal.aborted) return;
    this.#isReady = false;
    const closing = this.#readers.close({ isFinal: false });
    this.#opening = this.#open();
    await Promise.all([closing, this.#opening]);
  }
}
