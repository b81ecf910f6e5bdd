import { invariant } from '@trunkline/kernel';

/** The identity that a client claims in its requests. */
export interface Claim {
  readonly generation: number;
  readonly memberId: string;
  readonly instanceId: string | null;
}

/** An assignment as a simulated group leader encodes it. */
interface Assignment {
  readonly syncId: number;
  readonly partitions: readonly number[];
}

/**
 * Checks a group's invariants from the clients' point of view: no partition is assigned twice in one generation,
 * generations never decrease, and no commit of a fenced member is accepted.
 */
export class GroupInvariants {
  /** The one set of assignments that a generation may have. */
  readonly #syncOf = new Map<number, number>();
  /** The owner of each partition in each generation: the instance id of a static member, or else the member id. */
  readonly #owners = new Map<string, string>();
  readonly #memberOf = new Map<string, string>();
  readonly #left = new Set<string>();
  readonly #acknowledged = new Map<number, number>();
  readonly #sent = new Map<number, Set<number>>();
  #highestAssigned = -1;
  /** The highest generation in any JoinGroup response since the coordinator started. */
  #highestAnnounced = -1;

  /** A restart discards the generation in progress. Assignments that were already sent stay valid. */
  restarted(): void {
    this.#highestAnnounced = this.#highestAssigned;
  }

  joined({ generation, memberId, instanceId }: Claim): void {
    invariant(generation >= this.#highestAssigned, `generation ${generation} comes after ${this.#highestAssigned}`);
    this.#highestAnnounced = Math.max(this.#highestAnnounced, generation);
    if (instanceId !== null) this.#memberOf.set(instanceId, memberId);
  }

  left(memberId: string): void {
    this.#left.add(memberId);
  }

  /** Checks an assignment and returns the partitions that the member now owns. */
  assigned({ generation, memberId, instanceId }: Claim, assignment: Assignment | undefined): readonly number[] {
    invariant(
      generation >= this.#highestAssigned,
      `an assignment of ${generation} after one of ${this.#highestAssigned}`,
    );
    this.#highestAssigned = generation;
    if (assignment === undefined) return [];
    const syncId = this.#syncOf.get(generation) ?? assignment.syncId;
    this.#syncOf.set(generation, syncId);
    invariant(syncId === assignment.syncId, `generation ${generation} has one set of assignments`);
    for (const partition of assignment.partitions) {
      const owner = instanceId ?? memberId;
      const before = this.#owners.get(`${generation}/${partition}`) ?? owner;
      invariant(before === owner, `partition ${partition} has one owner in generation ${generation}`);
      this.#owners.set(`${generation}/${partition}`, owner);
    }
    return assignment.partitions;
  }

  /** Registers a commit when it is sent. Call `accepted` if its response has no error. */
  commits(claim: Claim, offset: number, partitions: readonly number[]): { accepted(): void } {
    const isFenced =
      claim.generation < this.#highestAnnounced ||
      this.#left.has(claim.memberId) ||
      (claim.instanceId !== null && this.#memberOf.get(claim.instanceId) !== claim.memberId);
    for (const partition of partitions) {
      const sent = this.#sent.get(partition) ?? new Set();
      this.#sent.set(partition, sent.add(offset));
    }
    return {
      accepted: () => {
        invariant(!isFenced, `a commit of ${claim.memberId} in generation ${claim.generation} is rejected`);
        for (const partition of partitions) {
          this.#acknowledged.set(partition, Math.max(offset, this.#acknowledged.get(partition) ?? 0));
        }
      },
    };
  }

  /** Checks that no acknowledged offset is lost, and that each stored offset was sent by a client. */
  committed(offsets: ReadonlyMap<number, number>): void {
    for (const [partition, offset] of this.#acknowledged) {
      const found = offsets.get(partition) ?? -1;
      invariant(found >= offset, `partition ${partition} is at ${found}, and ${offset} was acknowledged`);
      invariant(this.#sent.get(partition)?.has(found) === true, `offset ${found} of ${partition} was sent by a client`);
    }
  }
}
