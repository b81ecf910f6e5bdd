import { TrunklineError } from '@trunkline/bus/engine';
import type { Argument } from './command-parts.js';
import type { Connection } from './connection.js';
import { slotPrefix } from './slot-guard.js';
import { isCrossSlotError } from '../errors.js';
import type { Script } from '../script.js';

/** Limits how long one script blocks Redis. */
const MAX_BATCH_ITEMS = 250;

/** One key of a batch. Periodic callers reuse it, which is much cheaper than a promise for each call. */
export interface BatchItem {
  readonly key: string;
  readonly argument?: string;
  /**
   * The result is undefined if Redis rejected the batch. The cause may be another item, so the caller must then repeat
   * its work alone.
   */
  onResult(result: unknown): void;
  /** Redis is unavailable. */
  onError(error: TrunklineError): void;
}

/**
 * Runs a script once for all items that are added in one event-loop tick; on a sharded Redis, once per hash tag. The
 * script gets their keys, and their arguments followed by the shared ones. It returns a result for each item, as an array
 * or as its JSON, which this process decodes much faster.
 */
export class BatchedScript {
  #pending: BatchItem[] = [];
  /** A managed service may hide its shards behind one address. Only its `CROSSSLOT` error reveals them. */
  #hasHiddenShards = false;

  constructor(
    private readonly connection: Connection,
    private readonly script: Script,
    private readonly sharedArgs: readonly Argument[] = [],
  ) {}

  add(item: BatchItem): void {
    if (this.#pending.push(item) === 1) queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    const pending = this.#pending;
    this.#pending = [];
    this.connection.combineWrites();
    const isSharded = this.connection.client.isCluster || this.#hasHiddenShards;
    for (const items of isSharded ? bySlot(pending) : [pending]) {
      for (let at = 0; at < items.length; at += MAX_BATCH_ITEMS) void this.#send(items.slice(at, at + MAX_BATCH_ITEMS));
    }
  }

  async #send(items: readonly BatchItem[]): Promise<void> {
    const keys = items.map(({ key }) => key);
    const args = items[0]!.argument === undefined ? [] : items.map(({ argument }) => argument!);
    let results: readonly unknown[] = [];
    try {
      const reply = await this.connection.run(this.script, keys, [...args, ...this.sharedArgs]);
      results = (typeof reply === 'string' ? JSON.parse(reply) : reply) as readonly unknown[];
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      if (error.code !== 'ENGINE_REFUSED') return items.forEach((item) => item.onError(error));
      if (isCrossSlotError(error) && keys.some((key) => slotPrefix(key) !== slotPrefix(keys[0]!))) {
        this.#hasHiddenShards = true;
        return items.forEach((item) => this.add(item));
      }
    }
    items.forEach((item, at) => item.onResult(results[at]));
  }
}

function bySlot(items: readonly BatchItem[]): Iterable<readonly BatchItem[]> {
  const slots = new Map<string | undefined, BatchItem[]>();
  for (const item of items) {
    const slot = slotPrefix(item.key);
    const others = slots.get(slot);
    if (others === undefined) slots.set(slot, [item]);
    else others.push(item);
  }
  return slots.values();
}
