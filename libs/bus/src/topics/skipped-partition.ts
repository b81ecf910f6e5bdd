import type { BusContext } from '../core/context.js';
import type { OwnedPartition } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import { waitAtMost } from '../core/waiting.js';
import { type KindsCheckpoint, type SkippedRange, fitted } from './skipped-ranges.js';

/** How long an event waits for the checkpoint of its partition while it holds a slot. */
const WAIT_MS = 2_000;
/** Health reports a checkpoint that could not be read or written for this long. */
const STUCK_MS = 10_000;
/** A process that may not use the checkpoints tries again after this time. */
const DENIED_MS = 60_000;
/** Half of Kafka's default limit on a message, which the channel of checkpoints has whatever the client's limit is. */
const RANGES_BYTES_MAX = 524_288;

/** The part of `CheckpointStore` that holds the checkpoints of kinds. */
export interface KindsCheckpoints {
  readAll(name: string): Promise<ReadonlyMap<string, KindsCheckpoint>>;
  write(checkpoints: readonly (readonly [key: string, checkpoint: KindsCheckpoint | null])[]): Promise<void>;
}

interface PartitionDependencies extends Pick<BusContext, 'engine' | 'clock' | 'uniqueId'> {
  readonly kindsCheckpoints: KindsCheckpoints;
}

type PartitionCheckpoint = Required<Pick<KindsCheckpoint, 'ranges' | 'redriven'>>;

/** The checkpoint of skipped events in one partition, for as long as this process owns that partition. */
export class SkippedPartition {
  /** What the server has stored. Undefined until it has been read, and updated for this owner's handlers. */
  stored: PartitionCheckpoint | undefined;
  /** The stored ranges that must be redriven. */
  wanted: readonly SkippedRange[] = [];
  /** The kinds with events that wait until the option `from` is set. */
  undecided: readonly string[] = [];
  isRedriving = false;
  redriveFailure: string | undefined;
  /** The error of the latest attempt, if that failed. */
  failure: TrunklineError | undefined;
  /** Each owner writes its own key, because a late write of a former owner would otherwise replace newer ranges. */
  readonly #key: string;
  /** The keys of former owners that this one has read. Its first write replaces them. */
  #formerKeys: readonly string[] = [];
  #attempt: Promise<boolean> | undefined;
  #unsuccessfulSinceMs = Infinity;
  #deniedUntilMs = -Infinity;
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly deps: PartitionDependencies,
    private readonly name: string,
    readonly owned: OwnedPartition,
  ) {
    this.#key = `${name}:${deps.uniqueId()}`;
  }

  /** Whether the checkpoints were recently denied or missing, which waiting would not fix. */
  get isDenied(): boolean {
    return this.deps.clock.monotonicMs() < this.#deniedUntilMs;
  }

  /** Whether `stored` is under a former owner's key, which a late write of another former owner may delete. */
  get isInherited(): boolean {
    return this.#formerKeys.length > 0;
  }

  get isStuck(): boolean {
    return this.deps.clock.monotonicMs() - this.#unsuccessfulSinceMs > STUCK_MS;
  }

  /** Runs `task` unless another is running. Resolves with whether that one succeeded in time, and never rejects. */
  attempt(task: () => Promise<void>): Promise<boolean> {
    const { clock } = this.deps;
    if (this.#attempt !== undefined) return this.#attempt;
    this.#unsuccessfulSinceMs = Math.min(this.#unsuccessfulSinceMs, clock.monotonicMs());
    const settle = (failure?: TrunklineError): void => {
      [this.#attempt, this.failure] = [undefined, failure];
      if (failure?.retriable === true || failure?.code === 'CLOSED') return;
      this.#unsuccessfulSinceMs = Infinity;
      if (failure !== undefined) this.#deniedUntilMs = clock.monotonicMs() + DENIED_MS;
    };
    const settled = task().then(
      () => settle(),
      (reason: unknown) => settle(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')),
    );
    this.#attempt = waitAtMost(clock, WAIT_MS, settled).then((isSettled) => isSettled && this.failure === undefined);
    return this.#attempt;
  }

  /** Combines the checkpoints of the partition's owners. A range may occur in several of them. */
  async read(): Promise<PartitionCheckpoint> {
    const found = await this.deps.kindsCheckpoints.readAll(this.name);
    this.#formerKeys = [...found.keys()].filter((key) => key !== this.#key);
    const ranges = [...found.values()].flatMap((each) => each.ranges ?? []);
    const distinct = new Map(ranges.map((range) => [JSON.stringify(range), range]));
    return { ranges: [...distinct.values()], redriven: [...found.values()].flatMap((each) => each.redriven ?? []) };
  }

  /** Stores changed ranges, after any earlier change. Rejects once the checkpoint belongs to another owner. */
  update(
    change: (ranges: readonly SkippedRange[]) => readonly SkippedRange[],
    redriven?: readonly string[],
  ): Promise<void> {
    const writing = this.#lastWrite.then(async () => {
      if (!this.owned.isOwned) throw new TrunklineError('CLOSED', `${this.name}: the partition was revoked`);
      const next = { ranges: change(this.stored?.ranges ?? []), redriven: redriven ?? this.stored?.redriven ?? [] };
      const maxBytes = Math.min(RANGES_BYTES_MAX, this.deps.engine.capabilities.maxMessageBytes / 2);
      await this.deps.kindsCheckpoints.write([[this.#key, { ...next, ranges: fitted(next.ranges, maxBytes) }]]);
      await this.deps.kindsCheckpoints.write(this.#formerKeys.map((key) => [key, null]));
      this.#formerKeys = [];
      this.stored = next;
    });
    this.#lastWrite = writing.catch(() => {});
    return writing;
  }
}
