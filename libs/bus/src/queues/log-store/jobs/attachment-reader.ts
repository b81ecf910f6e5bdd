import { soon } from '@trunkline/kernel';
import type { Delivery } from '../../../core/engine.js';
import { readHistory } from '../../../engine-kit/read-history.js';
import type { StateDependencies } from './state-writer.js';

const CONCURRENT_READS = 4;
/** Records that are at most this many offsets apart share a read, which also transfers those between them. */
const GAP_MAX = 4;
const RANGE_MAX = 256;

interface Lookup {
  readonly found: Promise<Delivery | undefined>;
  readonly resolve: (record: Delivery | undefined) => void;
  readonly reject: (reason: unknown) => void;
}

/** Reads single records of a state log. Concurrent lookups share a few reads. */
export class AttachmentReader {
  /** The lookups that no read has taken yet, by offset, oldest first. */
  readonly #waiting = new Map<number, Lookup>();
  #reads = 0;

  constructor(
    private readonly deps: Pick<StateDependencies, 'engine' | 'clock'>,
    private readonly channel: string,
  ) {}

  /** Undefined if the log has no record at that offset. */
  read(offset: number): Promise<Delivery | undefined> {
    const known = this.#waiting.get(offset);
    if (known !== undefined) return known.found;
    const { promise: found, resolve, reject } = Promise.withResolvers<Delivery | undefined>();
    this.#waiting.set(offset, { found, resolve, reject });
    if (this.#reads < CONCURRENT_READS) {
      this.#reads += 1;
      soon(() => void this.#readAll());
    }
    return found;
  }

  async #readAll(): Promise<void> {
    for (const offset of this.#waiting.keys()) await this.#readAround(offset);
    this.#reads -= 1;
  }

  async #readAround(offset: number): Promise<void> {
    const first = this.#farthest(offset, -1, RANGE_MAX / 2);
    const last = this.#farthest(offset, 1, RANGE_MAX - 1 - (offset - first));
    const taken = new Map<number, Lookup>();
    for (let at = first; at <= last; at++) {
      const lookup = this.#waiting.get(at);
      if (lookup !== undefined) taken.set(at, lookup);
      this.#waiting.delete(at);
    }
    try {
      const range = { since: { offset: first }, until: { offset: last + 1 } };
      for await (const record of readHistory(this.deps, this.channel, range)) taken.get(record.offset)?.resolve(record);
      for (const { resolve } of taken.values()) resolve(undefined);
    } catch (reason) {
      // The waiting lookups would meet the same failure, each after a timeout of its own.
      for (const { reject } of [...taken.values(), ...this.#waiting.values()]) reject(reason);
      this.#waiting.clear();
    }
  }

  /** The last waiting offset that small gaps connect to `from`, in one direction. */
  #farthest(from: number, direction: 1 | -1, distanceMax: number): number {
    let found = 0;
    for (let distance = 1; distance <= Math.min(distanceMax, found + GAP_MAX); distance++) {
      if (this.#waiting.has(from + direction * distance)) found = distance;
    }
    return from + direction * found;
  }
}
