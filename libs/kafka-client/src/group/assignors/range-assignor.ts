import type { TopicPartition } from '../../topic-partition.js';
import { type Assignor, type GroupPeer, inOrder, topicsOf } from './assignor.js';
import { type IsRackLocal, rackLocality, noRacks, racksMatter } from './racks.js';

/**
 * Kafka's `range` assignor: each topic is split into contiguous ranges, and the first members get the remainder. If
 * racks matter (KIP-881), members get rack-local partitions first, and topics with the same partition count and
 * subscribers stay aligned where possible. The result equals Java's.
 */
export const rangeAssignor: Assignor = {
  name: 'range',
  protocol: 'eager',
  assign(peers, partitionsOf, racksOf = noRacks) {
    const members = inOrder(peers);
    const shares = topicsOf(members).map((topic) => {
      const subscribers = members.filter(({ topics }) => topics.includes(topic));
      const needsRacks = racksMatter(subscribers, [topic], partitionsOf, racksOf);
      return new TopicAssignment(topic, partitionsOf(topic), subscribers, needsRacks);
    });
    if (shares.some(({ needsRacks }) => needsRacks)) assignLocal(shares, rackLocality(racksOf));
    for (const share of shares) share.assignRanges(() => true);
    return new Map(
      members.map(({ memberId }) => [
        memberId,
        shares.flatMap((share) => share.of(memberId).toSorted((left, right) => left.partition - right.partition)),
      ]),
    );
  },
};

/** Topics with the same subscribers and partition count are assigned together, so that they stay co-partitioned. */
function assignLocal(shares: readonly TopicAssignment[], isLocal: IsRackLocal): void {
  const alike = Map.groupBy(shares, ({ count, subscribers }) =>
    JSON.stringify([count, ...subscribers.map(({ memberId }) => memberId)]),
  );
  for (const together of alike.values()) {
    const [first] = together;
    if (together.length > 1) assignAligned(together, isLocal);
    else if (first?.needsRacks === true) first.assignRanges((peer, partition) => isLocal(peer, first.topic, partition));
  }
}

function assignAligned(together: readonly TopicAssignment[], isLocal: IsRackLocal): void {
  const { count, subscribers } = together[0]!;
  const open = new Set(subscribers);
  for (let partition = 0; partition < count && open.size > 0; partition++) {
    for (const peer of open) {
      if (!together.every((share) => share.capacity(peer) > 0 && isLocal(peer, share.topic, partition))) continue;
      for (const share of together) share.assign(peer, [partition]);
      if (together.every((share) => share.capacity(peer) === 0)) open.delete(peer);
      break;
    }
  }
}

/** The assignment of one topic in progress. */
class TopicAssignment {
  readonly #unassigned = new Set<number>();
  readonly #given = new Map<string, number[]>();
  readonly #each: number;
  #extra: number;

  constructor(
    readonly topic: string,
    readonly count: number,
    readonly subscribers: readonly GroupPeer[],
    readonly needsRacks: boolean,
  ) {
    for (let partition = 0; partition < count; partition++) this.#unassigned.add(partition);
    this.#each = Math.floor(count / subscribers.length);
    this.#extra = count % subscribers.length;
  }

  of(memberId: string): TopicPartition[] {
    return (this.#given.get(memberId) ?? []).map((partition) => ({ topic: this.topic, partition }));
  }

  /** How many more partitions the member may get. */
  capacity({ memberId }: GroupPeer): number {
    const max = this.#each + (this.#extra > 0 ? 1 : 0);
    return Math.max(0, max - (this.#given.get(memberId)?.length ?? 0));
  }

  assign({ memberId }: GroupPeer, partitions: readonly number[]): void {
    const all = [...(this.#given.get(memberId) ?? []), ...partitions];
    this.#given.set(memberId, all);
    if (all.length > this.#each) this.#extra -= 1;
    for (const partition of partitions) this.#unassigned.delete(partition);
  }

  assignRanges(mayHave: (peer: GroupPeer, partition: number) => boolean): void {
    for (const peer of this.subscribers) {
      const capacity = this.capacity(peer);
      const partitions: number[] = [];
      for (const partition of this.#unassigned) {
        if (partitions.length === capacity) break;
        if (mayHave(peer, partition)) partitions.push(partition);
      }
      if (partitions.length > 0) this.assign(peer, partitions);
    }
  }
}
