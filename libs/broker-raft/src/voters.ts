import { invariant, type NodeId, type Uuid } from '@trunkline/kernel';

/**
 * Identifies a replica by node id **and** directory id. A node whose disk was wiped returns with a new directory id,
 * and so as a different replica: the old one's votes and acknowledgements do not apply to it (KIP-853).
 */
export interface ReplicaKey {
  readonly id: NodeId;
  readonly directoryId: Uuid;
}

/** A named listener of a node. */
export interface Endpoint {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/** A replica that votes, and counts for the high watermark. */
export interface Voter extends ReplicaKey {
  readonly endpoints: readonly Endpoint[];
}

/** A node and its endpoints. */
export interface Peer {
  readonly id: NodeId;
  readonly endpoints: readonly Endpoint[];
}

/** An immutable voter set, ordered by node id. */
export class VoterSet implements Iterable<Voter> {
  readonly #voters: readonly Voter[];

  constructor(voters: readonly Voter[]) {
    this.#voters = voters.toSorted((left, right) => left.id - right.id);
    const ids = new Set(voters.map(({ id }) => id));
    invariant(ids.size === voters.length, 'a node id occurs once in a voter set');
  }

  get size(): number {
    return this.#voters.length;
  }

  /** The number of voters in a majority. */
  get majority(): number {
    return Math.floor(this.#voters.length / 2) + 1;
  }

  [Symbol.iterator](): Iterator<Voter> {
    return this.#voters[Symbol.iterator]();
  }

  toArray(): readonly Voter[] {
    return this.#voters;
  }

  /** Returns the voter with this node id, whatever its directory id. */
  byId(id: NodeId): Voter | undefined {
    return this.#voters.find((voter) => voter.id === id);
  }

  has(key: ReplicaKey): boolean {
    return this.#voters.some((voter) => isSame(voter, key));
  }

  with(voter: Voter): VoterSet {
    return new VoterSet([...this.#voters.filter(({ id }) => id !== voter.id), voter]);
  }

  without(key: ReplicaKey): VoterSet {
    return new VoterSet(this.#voters.filter((voter) => !isSame(voter, key)));
  }
}

/** Whether both keys have the same node id and directory id. */
export function isSame(left: ReplicaKey, right: ReplicaKey): boolean {
  return left.id === right.id && left.directoryId === right.directoryId;
}

/** Whether two endpoint lists are equal. */
export function sameEndpoints(left: readonly Endpoint[], right: readonly Endpoint[]): boolean {
  return (
    left.length === right.length &&
    left.every(({ name, host, port }, at) => {
      const other = right[at];
      return other !== undefined && other.name === name && other.host === host && other.port === port;
    })
  );
}
