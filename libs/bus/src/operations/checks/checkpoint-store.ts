import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { readHistory } from '../../engine-kit/read-history.js';

/** How far a group has handled a partition, or how far its expired dead letters have been counted. */
export interface Checkpoint {
  readonly offset: number;
  /** For dead letters: the first marker that may belong to a letter at or after `offset`. */
  readonly markerOffset?: number;
  /** For dead letters: the process that counted them. */
  readonly instance?: string;
}

/** A lookup returns this many of a key's latest records. */
const VERSIONS_MAX = 1_000;

type Lookups = Map<string, Checkpoint[]>;

/** Stores checkpoints in a compacted channel, which the first write creates. They never decide what is delivered. */
export class CheckpointStore {
  /** The lookups that share the next scan of the channel. */
  #next: { readonly lookups: Lookups; readonly done: Promise<void> } | undefined;
  #lastScan: Promise<unknown> = Promise.resolve();
  #ensuring: Promise<void> | undefined;

  constructor(private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'shared'>) {}

  /** Resolves with the records of a key that compaction has left, oldest first. */
  async read(key: string): Promise<readonly Checkpoint[]> {
    if (this.#next === undefined) {
      const lookups: Lookups = new Map();
      this.#next = { lookups, done: this.#lastScan.then(() => this.#scan(lookups)) };
      this.#lastScan = this.#next.done.catch(() => {});
    }
    const { lookups, done } = this.#next;
    lookups.set(key, []);
    await done;
    return lookups.get(key)!;
  }

  /** The writes are best effort, so a denied or unavailable channel cannot delay the application's messages. */
  async write(checkpoints: readonly (readonly [key: string, checkpoint: Checkpoint])[]): Promise<void> {
    if (checkpoints.length === 0) return;
    const { engine, shared } = this.deps;
    this.#ensuring ??= engine.ensure([shared.checkpoints]).finally(() => (this.#ensuring = undefined));
    await this.#ensuring;
    const message = { channel: shared.checkpoints.channel, headers: new Map(), isBestEffort: true };
    await engine.publish(
      checkpoints.map(([key, checkpoint]) => ({ ...message, key: utf8(key), value: utf8(JSON.stringify(checkpoint)) })),
    );
  }

  async #scan(lookups: Lookups): Promise<void> {
    this.#next = undefined;
    const { channel } = this.deps.shared.checkpoints;
    if ((await this.deps.engine.capabilities.admin.offsetRanges(channel)).length === 0) return;
    for await (const { key, value } of readHistory(this.deps, channel, { catchUp: true })) {
      const versions = key === null ? undefined : lookups.get(fromUtf8(key));
      if (versions === undefined) continue;
      const checkpoint = value === null ? undefined : parse(value);
      if (checkpoint === undefined) versions.length = 0;
      else if (versions.push(checkpoint) > VERSIONS_MAX) versions.shift();
    }
  }
}

/** A damaged record counts as a deleted one. */
function parse(value: Uint8Array): Checkpoint | undefined {
  try {
    const checkpoint = JSON.parse(fromUtf8(value)) as Checkpoint;
    const offsets = [checkpoint.offset, checkpoint.markerOffset ?? 0];
    return offsets.every((offset) => Number.isSafeInteger(offset) && offset >= 0) ? checkpoint : undefined;
  } catch {
    return undefined;
  }
}
