import { type TopicPartition, nameOfPartition } from '../topic-partition.js';

/** The difference that a new assignment makes. */
export interface OwnershipChange {
  /** Partitions to start consuming. */
  readonly added: readonly TopicPartition[];
  /** Partitions to revoke. They stay owned until {@link Ownership.released} is called. */
  readonly revoked: readonly TopicPartition[];
}

/**
 * Tracks the partitions that a member owns, those that it is revoking, and its target assignment. It is pure.
 *
 * A partition that is being revoked stays owned until it is released, so no other member can get it earlier. If it is
 * reassigned to this member meanwhile, it is added again after its release.
 */
export class Ownership {
  #target = new Map<string, TopicPartition>();
  readonly #held = new Map<string, TopicPartition>();
  /** Each revoked partition's revocation number, so that a late release of an earlier revocation is ignored. */
  readonly #releasing = new Map<string, number>();
  #revocations = 0;

  /** The owned partitions, including those being revoked. */
  get held(): readonly TopicPartition[] {
    return [...this.#held.values()];
  }

  get isEmpty(): boolean {
    return this.#held.size === 0;
  }

  get isReleasing(): boolean {
    return this.#releasing.size > 0;
  }

  /** The number of the last revocation, to pass to {@link released}. */
  get revocation(): number {
    return this.#revocations;
  }

  isTarget(partition: TopicPartition): boolean {
    return this.#target.has(nameOfPartition(partition));
  }

  /** Whether exactly the target assignment is owned and nothing is being revoked. */
  get isSettled(): boolean {
    if (this.isReleasing || this.#held.size !== this.#target.size) return false;
    for (const name of this.#target.keys()) if (!this.#held.has(name)) return false;
    return true;
  }

  assign(target: readonly TopicPartition[]): OwnershipChange {
    this.#target = new Map(target.map((partition) => [nameOfPartition(partition), partition]));
    const added: TopicPartition[] = [];
    for (const [name, partition] of this.#target) {
      if (this.#held.has(name)) continue;
      this.#held.set(name, partition);
      added.push(partition);
    }
    return { added, revoked: this.#revoke((name) => !this.#target.has(name)) };
  }

  /** Clears the target assignment and revokes everything. */
  revokeAll(): readonly TopicPartition[] {
    this.#target.clear();
    return this.#revoke(() => true);
  }

  /** Completes a revocation, or only the given partitions of it. Returns those that were reassigned meanwhile. */
  released(revocation: number, partitions?: readonly TopicPartition[]): readonly TopicPartition[] {
    const names = partitions && new Set(partitions.map(nameOfPartition));
    const returned: TopicPartition[] = [];
    for (const [name, number] of this.#releasing) {
      if (number !== revocation || names?.has(name) === false) continue;
      this.#releasing.delete(name);
      const again = this.#target.get(name);
      if (again === undefined) this.#held.delete(name);
      else returned.push(again);
    }
    return returned;
  }

  /** Drops all partitions when the membership is lost, and returns them, including those being revoked. */
  lose(): readonly TopicPartition[] {
    const lost = this.held;
    this.#held.clear();
    this.#target.clear();
    this.#releasing.clear();
    return lost;
  }

  #revoke(isTaken: (name: string) => boolean): readonly TopicPartition[] {
    const revoked: TopicPartition[] = [];
    this.#revocations += 1;
    for (const [name, partition] of this.#held) {
      if (this.#releasing.has(name) || !isTaken(name)) continue;
      this.#releasing.set(name, this.#revocations);
      revoked.push(partition);
    }
    return revoked;
  }
}
