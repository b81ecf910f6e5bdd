import type { ProducerIdBlock } from '@trunkline/broker-metadata';

/**
 * The next block is requested when this share of the current one is used, so that producers do not wait for the disk.
 */
const PREFETCH_AT = 0.9;

/**
 * Hands out producer ids that are unique for the lifetime of the cluster (Kafka's ProducerIdManager).
 *
 * Ids are allocated in blocks through the metadata. The rest of a block is discarded when the broker stops.
 */
export class ProducerIds {
  #next = 0n;
  #end = 0n;
  #prefetchAt = 0n;
  #nextBlock: ProducerIdBlock | undefined;
  #allocating: Promise<void> | undefined;

  /** `allocate` obtains a block from the controller, and rejects if that is not possible now. */
  constructor(private readonly allocate: () => Promise<ProducerIdBlock>) {}

  /** Returns an unused id. Rejects with the error of `allocate`; the next call tries again. */
  async next(): Promise<bigint> {
    while (this.#next === this.#end) {
      if (this.#nextBlock === undefined) await this.#allocateBlock();
      this.#switchTo(this.#nextBlock);
    }
    const id = this.#next;
    this.#next += 1n;
    if (this.#next >= this.#prefetchAt && this.#nextBlock === undefined) {
      this.#allocateBlock().catch(() => {}); // The call that finds the block exhausted retries, and gets the error.
    }
    return id;
  }

  #switchTo(block: ProducerIdBlock | undefined): void {
    if (block === undefined || this.#next !== this.#end) return; // Another waiting call has already switched blocks.
    this.#nextBlock = undefined;
    this.#next = block.first;
    this.#end = block.first + block.size;
    this.#prefetchAt = block.first + BigInt(Math.floor(Number(block.size) * PREFETCH_AT));
  }

  #allocateBlock(): Promise<void> {
    this.#allocating ??= this.allocate()
      .then((block) => void (this.#nextBlock = block))
      .finally(() => (this.#allocating = undefined));
    return this.#allocating;
  }
}
