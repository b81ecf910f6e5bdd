import { invariant, offset as toOffset, type SerialQueue, type Offset } from '@trunkline/kernel';
import type { Role, Settled } from './effects.js';
import { endOf, type LogBatch, type SnapshotId } from './log-batch.js';
import type { RaftListener, RaftStorage } from './ports.js';

export interface ApplierOptions {
  readonly storage: RaftStorage;
  readonly listener: RaftListener;
  /** The host's queue. The log is read inside it, so that it cannot change during a read. */
  readonly queue: SerialQueue;
  readonly fail: (reason: unknown) => void;
  /** The newest snapshot in the storage at start-up. */
  readonly snapshot: SnapshotId | undefined;
}

interface Deferred {
  /** The callback runs once every record below this offset has been applied. */
  readonly at: number;
  readonly run: () => Promise<void> | void;
}

/** Maximum bytes of the log per read. */
const READ_BYTES_MAX = 1024 * 1024;

/**
 * Passes committed batches to the listener, in order. It runs outside the host's queue, so that a slow listener does
 * not delay heartbeats.
 */
export class Applier {
  #applied: Offset = toOffset(0);
  #committed: Offset = toOffset(0);
  #snapshot: SnapshotId | undefined;
  readonly #deferred: Deferred[] = [];
  #running: Promise<void> | undefined;
  #isClosed = false;

  constructor(private readonly options: ApplierOptions) {
    this.#snapshot = options.snapshot;
    this.#committed = options.snapshot?.endOffset ?? this.#committed;
  }

  start(): void {
    this.#runIfDue();
  }

  /** Continues from a snapshot fetched from the leader, which contains every record that has not been applied yet. */
  restart(snapshot: SnapshotId): void {
    this.#snapshot = snapshot;
    this.#committed = snapshot.endOffset;
    this.#runIfDue();
  }

  /** Applies every record below `committedTo`, then completes the proposals, then reports the role. */
  enqueue(
    committedTo: Offset | undefined,
    settled: readonly Settled[],
    role: Role | undefined,
    settle: (settled: Settled) => void,
  ): void {
    if (committedTo !== undefined) this.#committed = committedTo;
    const at = this.#committed;
    for (const each of settled) {
      // A rejected proposal does not wait for the listener.
      if (each.errorCode === 'NONE') this.#deferred.push({ at, run: () => settle(each) });
      else settle(each);
    }
    if (role !== undefined) this.#deferred.push({ at, run: () => this.options.listener.roleChanged(role) });
    this.#runIfDue();
  }

  /** Resolves after the last call to the listener has finished. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running;
  }

  #runIfDue(): void {
    if (this.#running === undefined && this.#isDue) this.#running = this.#run();
  }

  async #run(): Promise<void> {
    try {
      // The check and the reset of `#running` happen in one tick, so work that arrives during an await is not missed.
      while (!this.#isClosed && this.#isDue) await this.#next();
      this.#running = undefined;
    } catch (reason) {
      this.options.fail(reason);
    }
  }

  get #isDue(): boolean {
    const hasDueCallback = this.#deferred[0] !== undefined && this.#deferred[0].at <= this.#applied;
    return this.#snapshot !== undefined || hasDueCallback || this.#applied < this.#committed;
  }

  async #next(): Promise<void> {
    const { listener } = this.options;
    const snapshot = this.#snapshot;
    if (snapshot !== undefined) {
      this.#snapshot = undefined;
      if (snapshot.endOffset <= this.#applied) return;
      await listener.snapshot(snapshot);
      this.#applied = snapshot.endOffset;
      return;
    }
    const deferred = this.#deferred[0];
    if (deferred !== undefined && deferred.at <= this.#applied) {
      this.#deferred.shift();
      await deferred.run();
      return;
    }
    const batches = await this.#read();
    if (batches.length === 0) return invariant(this.#snapshot !== undefined, 'committed records can be read');
    await listener.committed(batches);
    this.#applied = endOf(batches.at(-1)!);
  }

  /** Returns no batches if a snapshot has replaced the range. */
  async #read(): Promise<readonly LogBatch[]> {
    let batches: readonly LogBatch[] = [];
    await this.options.queue.run(async () => {
      if (this.#snapshot !== undefined) return;
      batches = await this.options.storage.read(this.#applied, this.#committed, READ_BYTES_MAX);
    });
    return batches;
  }
}
