import {
  ApiError,
  SerialQueue,
  asError,
  invariant,
  type Clock,
  type Epoch,
  type Logger,
  type Offset,
  type Timer,
} from '@trunkline/kernel';
import { Applier } from './applier.js';
import type { RaftConfig } from './config.js';
import type { Answer, Effects, Input, Outgoing, Settled } from './effects.js';
import { INITIAL_HARD_STATE } from './hard-state.js';
import type { SnapshotId } from './log-batch.js';
import type { RaftRequest, RaftResponse } from './messages.js';
import type { RaftListener, RaftStorage, RaftTransport } from './ports.js';
import { Raft } from './raft.js';
import type { RaftStatus } from './status.js';
import { Syncer } from './syncer.js';
import type { Voter } from './voters.js';

export interface RaftHostOptions {
  readonly config: RaftConfig;
  readonly storage: RaftStorage;
  readonly transport: RaftTransport;
  readonly listener: RaftListener;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Maximum number of queued requests and proposals. Further ones are rejected. Default: 10,000. */
  readonly waitingMax?: number;
}

/** The offsets of a committed proposal. */
export interface Proposed {
  readonly baseOffset: Offset;
  readonly lastOffset: Offset;
}

interface Waiting<T> {
  readonly resolve: (value: T) => void;
  readonly reject: (reason: Error) => void;
}

const WAITING_MAX = 10_000;
/** Extra queue capacity for the host's own inputs: responses, ticks and sync confirmations. */
const OWN_WAITING_MAX = 10_000;

/**
 * Drives a {@link Raft}: passes it one input at a time, and performs the effects of each in order. It makes no
 * decisions of its own.
 *
 * A disk failure or a broken invariant stops the host permanently. `onFailed` is called once, and all pending calls
 * reject with KAFKA_STORAGE_ERROR.
 */
export class RaftHost {
  readonly #queue: SerialQueue;
  readonly #waitingMax: number;
  readonly #syncer: Syncer;
  readonly #applier: Applier;
  readonly #requests = new Map<number, Waiting<RaftResponse>>();
  readonly #proposals = new Map<number, Waiting<Proposed>>();
  #ticket = 0;
  #timer: Timer | undefined;
  #failed: Error | undefined;
  #isClosed = false;
  #onFailed: ((reason: Error) => void) | undefined;

  private constructor(
    private readonly options: RaftHostOptions,
    private readonly raft: Raft,
  ) {
    this.#waitingMax = options.waitingMax ?? WAITING_MAX;
    this.#queue = new SerialQueue('raft', this.#waitingMax + OWN_WAITING_MAX);
    const fail = (reason: unknown): void => this.#fail(reason);
    this.#syncer = new Syncer(options.storage, (mark) => this.#input({ kind: 'stable', ...mark }), fail);
    const { storage, listener } = options;
    const first = raft.status();
    this.#applier = new Applier({ storage, listener, queue: this.#queue, fail, snapshot: first.snapshots.at(-1) });
  }

  /** Opens the storage and starts the replica. Rejects if the storage cannot be opened. */
  static async open(options: RaftHostOptions): Promise<RaftHost> {
    const { hardState, log } = await options.storage.open();
    const raft = new Raft(options.config, hardState ?? INITIAL_HARD_STATE, log);
    const host = new RaftHost(options, raft);
    host.#applier.start();
    host.#input({ kind: 'tick' });
    return host;
  }

  /** Called once when the replica fails permanently, or immediately if it already has. */
  set onFailed(listener: (reason: Error) => void) {
    this.#onFailed = listener;
    if (this.#failed !== undefined) listener(this.#failed);
  }

  status(): RaftStatus {
    return this.raft.status();
  }

  /**
   * Handles a request from another node; the response may be parked. Rejects with the error that stopped the host, or
   * with THROTTLING_QUOTA_EXCEEDED.
   */
  handle(request: RaftRequest): Promise<RaftResponse> {
    const ticket = ++this.#ticket;
    return this.#wait(this.#requests, ticket, { kind: 'request', ticket, request });
  }

  /**
   * Appends a batch of `count` records as the leader of `epoch`. Resolves once it is committed and the listener has
   * applied it.
   *
   * @throws {ApiError} NOT_CONTROLLER if this node is not the leader (`detail` says whether the batch may still be
   * committed); THROTTLING_QUOTA_EXCEEDED if too many bytes are uncommitted; KAFKA_STORAGE_ERROR if the host has
   * failed.
   */
  propose(epoch: Epoch, count: number, bytes: Uint8Array): Promise<Proposed> {
    const ticket = ++this.#ticket;
    return this.#wait(this.#proposals, ticket, { kind: 'propose', ticket, epoch, count, bytes });
  }

  /** Returns the id and voters for a snapshot at `endOffset`. The listener must have applied all records below it. */
  snapshotAt(endOffset: Offset): { readonly id: SnapshotId; readonly voters: readonly Voter[] } {
    return { id: this.raft.snapshotIdAt(endOffset), voters: this.raft.votersAt(endOffset) };
  }

  /** Reports that the storage durably holds this snapshot. The log below the previous snapshot is then discarded. */
  snapshotTaken(id: SnapshotId): void {
    this.#input({ kind: 'snapshot-taken', id });
  }

  /** Confirms that the quorum has never seen this replica's directory. See `RaftStatus.mayHaveForgotten`. */
  confirmNew(): void {
    this.#input({ kind: 'is-new' });
  }

  /** Hands over leadership, if this node has it. `status` and the listener show when that is complete. */
  resign(): void {
    this.#input({ kind: 'resign' });
  }

  /** Stops the replica. Pending calls reject with NOT_CONTROLLER. Acknowledged records and votes stay on disk. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#rejectAll(new ApiError('NOT_CONTROLLER', 'this node is shutting down'));
    await this.#queue.idle();
    await this.#syncer.idle();
    await this.#applier.close();
    await this.options.storage.close();
  }

  #wait<T>(waiting: Map<number, Waiting<T>>, ticket: number, input: Input): Promise<T> {
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    if (this.#isClosed) return Promise.reject(new ApiError('NOT_CONTROLLER', 'this node is shutting down'));
    if (this.#queue.waiting >= this.#waitingMax) {
      return Promise.reject(
        new ApiError('THROTTLING_QUOTA_EXCEEDED', `${this.#queue.waiting} Raft inputs are already queued`),
      );
    }
    return new Promise<T>((resolve, reject) => {
      waiting.set(ticket, { resolve, reject });
      this.#queue
        .run(() => this.#process(input))
        .catch((reason: unknown) => {
          waiting.delete(ticket);
          reject(asError(reason));
        });
    });
  }

  /** Queues an input that no caller waits for. */
  #input(input: Input): void {
    if (this.#isClosed || this.#failed !== undefined) return;
    this.#queue.run(() => this.#process(input)).catch((reason: unknown) => this.#fail(reason));
  }

  async #process(input: Input): Promise<void> {
    if (this.#isClosed || this.#failed !== undefined) return;
    try {
      let next: Input | undefined = input;
      while (next !== undefined) next = await this.#perform(this.raft.step(next, this.options.clock.monotonicMs()));
    } catch (reason) {
      this.#fail(reason);
    }
  }

  /**
   * Performs the effects in the order that {@link Effects} specifies. Returns the input that must come next, if any.
   */
  async #perform(effects: Effects): Promise<Input | undefined> {
    const { storage } = this.options;
    const { persist, truncateTo, snapshotChunk, installSnapshot, append, startAt, committedTo, role, sync } = effects;
    if (persist !== undefined) await storage.writeHardState(persist);
    if (truncateTo !== undefined) await storage.truncateTo(truncateTo);
    if (snapshotChunk !== undefined) {
      await storage.writeSnapshotChunk(snapshotChunk.id, snapshotChunk.position, snapshotChunk.bytes);
    }
    const installed = installSnapshot === undefined ? undefined : await this.#install(installSnapshot);
    if (append !== undefined) await storage.append(append);
    if (sync !== undefined) this.#syncer.request(sync);
    if (startAt !== undefined) storage.startAt(startAt).catch((reason: unknown) => this.#fail(reason));
    for (const outgoing of effects.send) this.#send(outgoing);
    for (const answer of effects.answers) await this.#respond(answer);
    this.#applier.enqueue(committedTo, effects.settled, role, (settled) => this.#settle(settled));
    this.#wakeAt(effects.wakeAtMs);
    return installed;
  }

  async #install(id: SnapshotId): Promise<Input> {
    const voters = await this.options.storage.installSnapshot(id);
    if (voters === undefined) return { kind: 'snapshot-refused', id };
    this.#applier.restart(id);
    return { kind: 'snapshot-installed', id, voters };
  }

  #send({ to, correlation, request }: Outgoing): void {
    this.options.transport.send(to, request).then(
      (response) => {
        if (response.api === 'unanswered') {
          this.#input({ kind: 'unanswered', correlation, refused: response.refused });
        } else this.#input({ kind: 'response', correlation, response });
      },
      (reason: unknown) => this.#fail(reason),
    );
  }

  async #respond({ ticket, response, readLog, readSnapshot }: Answer): Promise<void> {
    const waiting = this.#requests.get(ticket);
    if (waiting === undefined) return;
    this.#requests.delete(ticket);
    if (readLog !== undefined) {
      invariant(response.api === 'fetch', 'only a fetch response carries records');
      const records = await this.options.storage.read(readLog.from, readLog.until, readLog.bytesMax);
      return waiting.resolve({ ...response, records });
    }
    if (readSnapshot === undefined) return waiting.resolve(response);
    invariant(response.api === 'fetch-snapshot', 'only a fetch-snapshot response carries a snapshot chunk');
    const { id, position, bytesMax } = readSnapshot;
    this.options.storage.readSnapshot(id, position, bytesMax).then(
      (chunk) => {
        if (chunk === undefined) waiting.resolve({ ...response, errorCode: 'SNAPSHOT_NOT_FOUND' });
        else waiting.resolve({ ...response, size: chunk.size, unalignedRecords: chunk.bytes });
      },
      (reason: unknown) => this.#fail(reason),
    );
  }

  #settle({ ticket, errorCode, baseOffset, lastOffset }: Settled): void {
    const waiting = this.#proposals.get(ticket);
    if (waiting === undefined) return;
    this.#proposals.delete(ticket);
    if (errorCode === 'NONE') return waiting.resolve({ baseOffset, lastOffset });
    if (errorCode === 'THROTTLING_QUOTA_EXCEEDED') {
      return waiting.reject(new ApiError(errorCode, 'too many records are uncommitted; retry later'));
    }
    const message =
      baseOffset < 0
        ? 'this node is not the leader; nothing was appended'
        : 'the leader changed; the batch may still be committed';
    waiting.reject(new ApiError('NOT_CONTROLLER', message));
  }

  #wakeAt(atMs: number): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (!Number.isFinite(atMs)) return;
    const delayMs = Math.max(0, atMs - this.options.clock.monotonicMs());
    this.#timer = this.options.clock.after(delayMs, () => this.#input({ kind: 'tick' }));
  }

  #fail(reason: unknown): void {
    if (this.#failed !== undefined || this.#isClosed) return;
    const cause = asError(reason);
    this.#failed = new ApiError('KAFKA_STORAGE_ERROR', `the Raft replica has stopped: ${cause.message}`, { cause });
    this.#timer?.cancel();
    this.options.logger.error('the metadata quorum replica has stopped after a failure', { reason: cause.message });
    this.#rejectAll(this.#failed);
    this.#onFailed?.(this.#failed);
  }

  #rejectAll(reason: Error): void {
    for (const waiting of [this.#requests, this.#proposals]) {
      for (const { reject } of waiting.values()) reject(reason);
      waiting.clear();
    }
  }
}
