import { nameOfPartition } from '@trunkline/kafka-client';
import type { OngoingMove, PlacedPartition } from './partitions.js';
import { majorityOf } from './state.js';

/** The facts that decide whether a node can stop. */
export interface StopFacts {
  readonly voters: readonly number[];
  /** The nodes that were just seen to follow the quorum's leader. */
  readonly following: ReadonlySet<number>;
  readonly partitions: readonly Pick<PlacedPartition, 'topic' | 'partition' | 'replicas' | 'isr'>[];
  readonly moves: readonly OngoingMove[];
  minIsrOf(topic: string): number;
  /** Whether the node has just reported the replica itself. The ISR lists a dead node until it is fenced. */
  isOnline(nodeId: number, partition: Pick<PlacedPartition, 'topic' | 'partition'>): boolean;
}

/** The quorum or a partition, which would lack members without the node. */
export interface Dependent {
  readonly name: string;
  readonly needed: number;
  /** The voters or in-sync replicas that would remain. */
  readonly remaining: readonly number[];
}

/**
 * Lists what could not commit without the node. A partition counts even if the node is not in its ISR, because it may be
 * waiting for that replica to catch up.
 */
export function dependentsOf(nodeId: number, facts: StopFacts): Dependent[] {
  const { voters, following, partitions, moves } = facts;
  const adding = new Map(moves.map((move) => [nameOfPartition(move), move.adding.length]));
  const quorum = {
    name: 'the metadata quorum',
    needed: majorityOf(voters.length),
    remaining: voters.filter((id) => id !== nodeId && following.has(id)),
  };
  const held = partitions
    .filter(({ replicas }) => replicas.includes(nodeId))
    .map((one): Dependent => {
      const name = nameOfPartition(one);
      return {
        name,
        needed: Math.min(facts.minIsrOf(one.topic), one.replicas.length - (adding.get(name) ?? 0)),
        remaining: one.isr.filter((id) => id !== nodeId && following.has(id) && facts.isOnline(id, one)),
      };
    });
  return [...(voters.includes(nodeId) ? [quorum] : []), ...held].filter(
    ({ needed, remaining }) => remaining.length < needed,
  );
}
