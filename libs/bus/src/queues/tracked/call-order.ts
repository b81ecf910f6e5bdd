import { type Timer, soon } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { TrackedEnqueueOptions } from '../../core/options/send-options.js';
import { SendLimit } from '../../core/send-limit.js';
import { transactionOf } from '../../pipeline/send/sender.js';
import type { EnqueuedJob } from './job-types.js';
import { keyText } from '../../core/messages/key-text.js';

/** Longer than an engine retries a send by default, so that a call outlasts the failure of the one before it. */
const WAIT_MS_MAX = 60_000;

/** A call that changes the job with an id. */
export interface JobCall {
  readonly id: string;
  /** The id was generated, so no other call can name it yet. */
  readonly isIdNew?: boolean;
  readonly key?: string | Uint8Array | undefined;
  readonly set?: string | undefined;
  /** Set for an enqueue outside a transaction. Unless it is `after`, the call may be merged with its neighbors. */
  readonly ifExists?: TrackedEnqueueOptions['ifExists'];
  /** The engine may drop its job, so it cannot stand for another call. */
  readonly isDeduped?: boolean;
}

/** Runs `action` once the earlier calls allow it. `bytes` is the memory that it holds until then. */
export type InOrder = (action: () => Promise<unknown>, bytes?: number) => Promise<unknown>;

interface Step {
  readonly action: () => Promise<unknown>;
  readonly bytes: number;
  readonly resolve: (value: unknown) => void;
  readonly reject: (reason: unknown) => void;
  timer?: Timer;
}

interface Slot {
  readonly call: JobCall;
  /** It stays in the list of its id until it has finished, and in that of its key until it has started. */
  idNode: ListNode<Slot> | undefined;
  keyNode: ListNode<Slot> | undefined;
  /** Absent while the call is being prepared. */
  step: Step | undefined;
  isWaiting: boolean;
  /**
   * The value that `#unrelated.started` must reach before this call may start. Unrelated calls are not tracked by id or
   * key, but an earlier one may have this call's key, and must not be overtaken.
   */
  unrelatedBefore: number;
}

/**
 * Applies one process's calls on the jobs of a queue in call order. A call starts when the earlier calls with its id have
 * finished, and those with its key have started.
 *
 * Consecutive enqueues of an id that are ready together take effect at one instant, so only the one that would remain
 * is sent. A burst of duplicates or replacements therefore costs one send.
 */
export class CallOrder {
  readonly #ids = new KeyedLists<Slot>();
  readonly #keys = new KeyedLists<Slot>();
  /** The calls that start at the end of this tick. */
  #deferred = 0;
  /**
   * How many unrelated calls, which are not tracked by id or key, have ever been deferred to the end of a tick, and how
   * many of those have started.
   */
  readonly #unrelated = { deferred: 0, started: 0 };
  readonly #pending: SendLimit;

  constructor(
    private readonly deps: Pick<BusContext, 'clock' | 'limits'>,
    private readonly queue: string,
  ) {
    this.#pending = new SendLimit(deps.limits, 'pending');
  }

  /** Runs a call that needs no preparation. */
  run<T>(id: string, action: () => Promise<T>): Promise<T> {
    return this.#submit(this.#append({ id }), action, 0) as Promise<T>;
  }

  /** Fixes the position of a call now. `prepare` starts immediately, and passes the call's effect to `inOrder`. */
  prepared(call: JobCall, prepare: (inOrder: InOrder) => Promise<unknown>): Promise<unknown> {
    const key = textOf(call.key);
    const isUnrelated = call.isIdNew === true && (key === undefined || !this.#keys.has(key));
    return isUnrelated ? prepare(this.#runUnrelated) : this.#prepared(call, prepare);
  }

  /**
   * Like `prepared`, for the enqueue of the job `id`, which was generated unless `options` has it. The action resolves
   * with a boolean if it knows whether the job was added.
   */
  async enqueue(
    options: TrackedEnqueueOptions,
    id: string,
    prepare: (inOrder: InOrder) => Promise<unknown>,
  ): Promise<EnqueuedJob> {
    const { ifExists = 'skip', key, set } = options;
    const isIdNew = options.id === undefined;
    const isDeduped = (options.dedupeMs ?? 0) > 0;
    const call = {
      id,
      isIdNew,
      isDeduped,
      key,
      set,
      ifExists: transactionOf(options) === undefined ? ifExists : undefined,
    };
    let created: boolean | undefined;
    // The outcome is taken here, because a send interceptor need not return it.
    const noting =
      (inOrder: InOrder): InOrder =>
      async (action, bytes) => {
        const outcome = await inOrder(action, bytes);
        // An interceptor may send again, and then find its own job.
        if (created !== true) created = typeof outcome === 'boolean' ? outcome : undefined;
      };
    const isCertain = isIdNew && set === undefined && !isDeduped;
    await this.prepared(call, isCertain ? prepare : (inOrder) => prepare(noting(inOrder)));
    return { id, created: isIdNew && !isDeduped ? created !== false : created };
  }

  /** Resolves when the earlier calls with this id have finished. Undefined if there are none. */
  earlierCalls(id: string): Promise<void> | undefined {
    return this.#ids.has(id) ? this.run(id, () => Promise.resolve()) : undefined;
  }

  /** Resolves when no prepared call is waiting or running. */
  idle(): Promise<void> {
    return this.#pending.idle();
  }

  async #prepared(call: JobCall, prepare: (inOrder: InOrder) => Promise<unknown>): Promise<unknown> {
    let unused: Slot | undefined = this.#append(call);
    try {
      return await prepare((action, bytes = 0) => {
        const slot = unused ?? this.#append(call); // An interceptor may send again.
        unused = undefined;
        return this.#submit(slot, action, bytes);
      });
    } finally {
      if (unused !== undefined) this.#withdraw(unused);
      unused = undefined;
    }
  }

  #append(call: JobCall): Slot {
    const slot: Slot = {
      call,
      idNode: undefined,
      keyNode: undefined,
      step: undefined,
      isWaiting: true,
      unrelatedBefore: 0,
    };
    const key = textOf(call.key);
    slot.idNode = this.#ids.append(call.id, slot);
    if (key !== undefined) slot.keyNode = this.#keys.append(key, slot);
    return slot;
  }

  #submit(slot: Slot, action: Step['action'], bytes: number): Promise<unknown> {
    try {
      this.#pending.check(this.queue, bytes);
    } catch (reason) {
      this.#withdraw(slot);
      return Promise.reject(reason);
    }
    this.#pending.add(bytes);
    return new Promise((resolve, reject) => {
      const step: Step = (slot.step = { action, bytes, resolve, reject });
      const start = (): void => {
        this.#startReady([slot]);
        if (slot.isWaiting) step.timer = this.deps.clock.after(WAIT_MS_MAX, () => this.#timedOut(slot, step));
      };
      if (slot.call.ifExists === undefined) return start();
      slot.unrelatedBefore = this.#unrelated.deferred;
      this.#defer(start); // Lets the enqueues of one tick merge.
    });
  }

  /**
   * Runs a call that is not tracked by id or key. If earlier calls are deferred to the end of this tick, this one is
   * deferred too, because a partition keeps the order of all its jobs.
   */
  readonly #runUnrelated: InOrder = (action) => {
    if (this.#deferred === 0) return action();
    this.#unrelated.deferred += 1;
    return new Promise((resolve) =>
      this.#defer(() => {
        this.#unrelated.started += 1;
        resolve(settled(action));
      }),
    );
  };

  #defer(start: () => void): void {
    this.#deferred += 1;
    soon(() => {
      this.#deferred -= 1;
      start();
    });
  }

  #timedOut(slot: Slot, step: Step): void {
    const detail = `earlier calls with its id or key were still pending after ${WAIT_MS_MAX} ms`;
    const text = `${this.queue}: job "${slot.call.id}" was not changed, because ${detail}`;
    step.reject(new TrunklineError('ENGINE_UNAVAILABLE', text));
    this.#withdraw(slot);
  }

  #withdraw(slot: Slot): void {
    this.#startReady([this.#stopWaiting(slot), this.#remove(slot)]);
  }

  /** Starts those of `candidates` that nothing precedes, and then the calls that were waiting for their keys. */
  #startReady(candidates: (Slot | undefined)[]): void {
    for (const first of candidates) {
      if (first === undefined || first.idNode?.previous !== undefined || !this.#isReady(first)) continue;
      const group = [first];
      candidates.push(this.#stopWaiting(first));
      let next = isMergeable(first) ? first.idNode?.next?.value : undefined;
      for (; next !== undefined && isMergeable(next) && this.#isReady(next); next = next.idNode?.next?.value) {
        if (next.call.set !== first.call.set) break;
        group.push(next);
        candidates.push(this.#stopWaiting(next));
      }
      void this.#runGroup(group);
    }
  }

  #isReady({ isWaiting, step, keyNode, unrelatedBefore }: Slot): boolean {
    const isFirstOfKey = keyNode === undefined || (!keyNode.previous && unrelatedBefore <= this.#unrelated.started);
    return isWaiting && step !== undefined && isFirstOfKey;
  }

  async #runGroup(group: readonly Slot[]): Promise<void> {
    let remaining = group;
    while (remaining.length > 0) {
      const winner = remaining.findLast(({ call }) => call.ifExists === 'replace') ?? remaining[0]!;
      try {
        const value = await winner.step!.action();
        for (const [at, slot] of remaining.entries())
          slot.step!.resolve(slot === winner ? value : mergedOutcome(slot, at, value));
        break;
      } catch (reason) {
        // An outage would fail the others too. Any other error is about this call only.
        const isOutage = reason instanceof TrunklineError && reason.retriable;
        for (const { step } of isOutage ? remaining : [winner]) step!.reject(reason);
        remaining = isOutage ? [] : remaining.filter((slot) => slot !== winner);
      }
    }
    this.#startReady(group.map((slot) => this.#remove(slot)));
  }

  /** Returns the next call with its key. */
  #stopWaiting(slot: Slot): Slot | undefined {
    slot.isWaiting = false;
    slot.step?.timer?.cancel();
    return slot.keyNode && this.#keys.remove(slot.keyNode);
  }

  /** Returns the next call with its id. */
  #remove({ idNode, step }: Slot): Slot | undefined {
    if (step !== undefined) this.#pending.remove(step.bytes);
    return idNode && this.#ids.remove(idNode);
  }
}

function isMergeable({ call }: Slot): boolean {
  return call.isDeduped !== true && (call.ifExists === 'skip' || call.ifExists === 'replace');
}

/** Whether an enqueue that was not sent would have added a job. Only the first of a group could have found the id free. */
function mergedOutcome({ call }: Slot, position: number, sent: unknown): boolean | undefined {
  if (call.ifExists === 'replace') return sent !== false;
  return position === 0 ? undefined : false;
}

/** Turns a synchronous error into a rejection. */
async function settled(action: () => Promise<unknown>): Promise<unknown> {
  return await action();
}

/** Undefined for a key that is neither a string nor bytes, which the send path rejects. */
function textOf(key: JobCall['key']): string | undefined {
  if (key instanceof Uint8Array) return keyText(key);
  return typeof key === 'string' ? key : undefined;
}

/** A value's place in one of {@link KeyedLists}. */
interface ListNode<T> {
  readonly key: string;
  readonly value: T;
  previous: ListNode<T> | undefined;
  next: ListNode<T> | undefined;
}

/** A doubly linked list for each key. An empty list takes no memory. */
class KeyedLists<T> {
  #tails = new Map<string, ListNode<T>>();

  has(key: string): boolean {
    return this.#tails.has(key);
  }

  append(key: string, value: T): ListNode<T> {
    const previous = this.#tails.get(key);
    const node: ListNode<T> = { key, value, previous, next: undefined };
    if (previous !== undefined) previous.next = node;
    this.#tails.set(key, node);
    return node;
  }

  /** Returns the value that followed it. */
  remove({ key, previous, next }: ListNode<T>): T | undefined {
    if (previous !== undefined) previous.next = next;
    if (next !== undefined) next.previous = previous;
    else if (previous !== undefined) this.#tails.set(key, previous);
    else this.#tails.delete(key);
    // A Map that lives long retains its deleted entries, as `InFlight` explains. `InFlightMap` hashes too little of an id.
    if (this.#tails.size === 0) this.#tails = new Map();
    return next?.value;
  }
}
