import { channelFor, soon, utf8 } from '@trunkline/kernel';
import type { Channels } from '../../../core/channels.js';
import type { BusContext } from '../../../core/context.js';
import type { ChannelSpec, MessageHeaders } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { IdleWaiter } from '../../../core/waiting.js';
import { KEY_PREFIX, type Operation, type OperationBatch } from './operations.js';
import { engineFor } from '../../../core/engine-roles.js';

/** Bounds the size of a record, together with the limits on ids, errors, progress and inline results. */
const BATCH_OPERATIONS_MAX = 500;
const RECORD_BYTES_MAX = 262_144;
export const NO_HEADERS: MessageHeaders = new Map();

export interface StateDependencies extends Pick<BusContext, 'engine' | 'clock' | 'random' | 'logger' | 'limits'> {
  readonly channels: Channels;
}

/** The operations that are stored together. */
export interface PendingBatch {
  /** The key of its record. If it needs several, the keys of all but the last continue after a space. */
  readonly key: string;
  readonly operations: Operation[];
  readonly stored: Promise<void>;
}

interface QueuedBatch extends PendingBatch {
  readonly settle: (outcome: Promise<void>) => void;
  /** The index of each attempt's `progress` operation, by owner. */
  progress?: Map<string, number>;
}

export function stateChannels(queue: string): ChannelSpec[] {
  return [channelFor(queue, 'jobs'), channelFor(queue, 'snapshots')].map((channel) => {
    return { channel, partitions: 1, compact: true, isInternal: true };
  });
}

/** Appends to the state log of one queue. One write is in flight, and the operations that arrive meanwhile share the next. */
export class StateWriter {
  readonly channel: string;
  readonly #specs: readonly ChannelSpec[];
  readonly #prefix: string;
  #tokens = 0;
  readonly #queued: QueuedBatch[] = [];
  readonly #idle = new IdleWaiter(() => !this.#isWriting);
  #isWriting = false;
  #hasChannels = false;

  constructor(
    private readonly deps: StateDependencies,
    readonly queue: string,
  ) {
    this.channel = channelFor(queue, 'jobs');
    this.#specs = stateChannels(queue);
    this.#prefix = deps.random.uuid().replaceAll('-', '').slice(-14);
  }

  /** A short string that is unique across processes. */
  token(): string {
    return this.#prefix + (this.#tokens++).toString(36);
  }

  async createChannels(): Promise<void> {
    await this.deps.channels.create(this.#specs);
    this.#hasChannels = true;
  }

  /**
   * Throws `OVERLOADED` if too many operations are queued. Call it before an operation that nothing else bounds. Those of
   * workers and senders are bounded by their concurrency and pending sends, and are never rejected here.
   */
  checkCapacity(): void {
    const { maxPendingSends } = this.deps.limits;
    const lastCount = this.#queued.at(-1)?.operations.length ?? 0;
    if ((this.#queued.length - 1) * BATCH_OPERATIONS_MAX + lastCount < maxPendingSends) return;
    const detail = `${this.channel}: ${maxPendingSends} writes are already pending (limits.maxPendingSends)`;
    throw new TrunklineError('OVERLOADED', `${detail}; await earlier ones first`);
  }

  /** The batch that the next operation joins. It is written even if it stays empty. */
  batch(): PendingBatch {
    return this.#openBatch();
  }

  #openBatch(): QueuedBatch {
    const last = this.#queued.at(-1);
    if (last !== undefined && last.operations.length < BATCH_OPERATIONS_MAX) return last;
    const { promise: stored, resolve: settle } = Promise.withResolvers<void>();
    stored.catch(() => {}); // Not every writer waits.
    const batch = { key: KEY_PREFIX.operations + this.token(), operations: [], stored, settle };
    this.#queued.push(batch);
    if (!this.#isWriting) soon(() => void this.#flush());
    this.#isWriting = true;
    return batch;
  }

  /** Resolves once the engine has stored the operation. */
  write(operation: Operation): Promise<void> {
    const { operations, stored } = this.batch();
    operations.push(operation);
    return stored;
  }

  /** Like `write`, but replaces the attempt's previous progress if that is still queued. */
  writeProgress(operation: Extract<Operation, { 0: 'progress' }>): Promise<void> {
    const owner = operation[3];
    const batch = this.#queued.find(({ progress }) => progress?.has(owner)) ?? this.#openBatch();
    batch.progress ??= new Map();
    const index = batch.progress.get(owner) ?? batch.operations.length;
    batch.progress.set(owner, index);
    batch.operations[index] = operation;
    return batch.stored;
  }

  /** Stores a record apart from the operations. */
  async put(key: string, value: Uint8Array | null, headers: MessageHeaders): Promise<void> {
    await this.deps.engine.publish([{ channel: this.channel, key: utf8(key), value, headers, isCopy: true }]);
  }

  idle(): Promise<void> {
    return this.#idle.wait();
  }

  async #flush(): Promise<void> {
    for (let batch = this.#queued.shift(); batch !== undefined; batch = this.#queued.shift()) {
      const storing = this.#store(batch.key, batch.operations);
      batch.settle(storing);
      await storing.catch(() => {});
      await new Promise<void>((resolve) => soon(resolve)); // Lets the callers add their next operations.
    }
    this.#isWriting = false;
    this.#idle.changed();
  }

  async #store(key: string, operations: readonly Operation[]): Promise<void> {
    const { clock, engine } = this.deps;
    const value = utf8(JSON.stringify([clock.nowMs(), operations] satisfies OperationBatch));
    if (
      value.byteLength > Math.min(RECORD_BYTES_MAX, engineFor(engine, 'rest').capabilities.maxMessageBytes) &&
      operations.length > 1
    ) {
      const half = operations.length >> 1;
      await this.#store(`${key} ${this.token()}`, operations.slice(0, half));
      return await this.#store(key, operations.slice(half));
    }
    try {
      if (!this.#hasChannels) await this.createChannels();
      await this.put(key, value, NO_HEADERS);
    } catch (reason) {
      throw TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
    }
  }
}
