import type { TopicPartition } from '../../topic-partition.js';
import type { GroupPeer } from './assignor.js';
import type { IsRackLocal } from './racks.js';

/** An assignment in progress, with members identified by index. */
export interface AssignmentView {
  readonly members: readonly GroupPeer[];
  loadOf(member: number): number;
  heldBy(member: number): ReadonlyMap<string, readonly number[]>;
  subscribersOf(topic: string): readonly number[];
  move(from: number, to: number, partition: TopicPartition): void;
}

/** Limits the partition checks of a search to under half a second. Very large groups keep what was found by then. */
const MAX_CHECKS = 3_000_000;

interface Step {
  readonly from: number;
  readonly to: number;
  readonly partition: TopicPartition;
}

/**
 * Improves rack locality by exchanging partitions. It looks for a cycle of members, or a chain that ends at a less
 * loaded one, which makes one more partition rack-local without making another remote or unbalancing the loads. Like
 * KIP-881 it is best effort: it does not look for a cycle that improves two partitions and worsens one.
 */
export function improveRackLocality(view: AssignmentView, isLocal: IsRackLocal): void {
  const search = new Search(view, isLocal);
  for (let isImproved = true; isImproved && !search.isExhausted;) {
    isImproved = false;
    search.forgetFailures();
    for (let member = 0; member < view.members.length; member++) {
      for (const partition of remotePartitionsOf(view, isLocal, member)) {
        const steps = search.cycleFrom(member, partition);
        for (const step of steps) view.move(step.from, step.to, step.partition);
        if (steps.length > 0) isImproved = true;
      }
    }
  }
}

function remotePartitionsOf(view: AssignmentView, isLocal: IsRackLocal, member: number): TopicPartition[] {
  const peer = view.members[member]!;
  const remote: TopicPartition[] = [];
  for (const [topic, indexes] of view.heldBy(member))
    for (const partition of indexes) if (!isLocal(peer, topic, partition)) remote.push({ topic, partition });
  return remote;
}

class Search {
  #checks = 0;
  /** By starting member, the members that were searched without success since the last exchange. */
  readonly #exhausted = new Map<number, Set<number>>();

  constructor(
    private readonly view: AssignmentView,
    private readonly isLocal: IsRackLocal,
  ) {}

  get isExhausted(): boolean {
    return this.#checks >= MAX_CHECKS;
  }

  forgetFailures(): void {
    this.#exhausted.clear();
  }

  /** Searches breadth-first for the fewest moves that make `partition` rack-local. Empty if there are none. */
  cycleFrom(start: number, partition: TopicPartition): readonly Step[] {
    const exhausted = this.#exhausted.get(start) ?? new Set();
    const reachedBy = new Map<number, Step>();
    let row = this.#takers(start, partition, reachedBy, exhausted);
    while (row.length > 0 && !this.isExhausted) {
      for (const member of row) {
        const last = this.view.loadOf(member) < this.view.loadOf(start) ? undefined : this.#back(member, start);
        if (last === null) continue;
        this.forgetFailures();
        return stepsTo(member, start, reachedBy, last);
      }
      row = row.flatMap((member) => this.#next(member, reachedBy, exhausted));
    }
    const steps = this.#throughAnother(start, reachedBy);
    if (steps.length > 0) this.forgetFailures();
    for (const member of reachedBy.keys()) exhausted.add(member);
    this.#exhausted.set(start, exhausted);
    return steps;
  }

  /** Lets a reached member keep what it received, and has a more loaded member give up a partition instead. */
  #throughAnother(start: number, reachedBy: ReadonlyMap<number, Step>): readonly Step[] {
    for (const end of reachedBy.keys()) {
      const chain = stepsTo(end, start, reachedBy, undefined);
      for (let other = 0; other < this.view.members.length && !this.isExhausted; other++) {
        if (this.view.loadOf(other) <= this.view.loadOf(end) || chain.some(({ from }) => from === other)) continue;
        const last = this.#back(other, start);
        if (last !== null) return [{ from: other, to: start, partition: last }, ...chain];
      }
    }
    return [];
  }

  /** Finds a partition that `member` can give to `start` without losing locality; null if there is none. */
  #back(member: number, start: number): TopicPartition | null {
    const { members } = this.view;
    const first = members[start]!;
    let best: TopicPartition | null = null;
    for (const [topic, indexes] of this.view.heldBy(member)) {
      if (!this.view.subscribersOf(topic).includes(start)) continue;
      for (const partition of indexes) {
        this.#checks += 1;
        if (this.isLocal(first, topic, partition)) return { topic, partition };
        if (!this.isLocal(members[member]!, topic, partition)) best ??= { topic, partition };
      }
    }
    return best;
  }

  #next(member: number, reachedBy: Map<number, Step>, exhausted: ReadonlySet<number>): number[] {
    const reached: number[] = [];
    for (const [topic, indexes] of this.view.heldBy(member))
      for (const partition of indexes)
        reached.push(...this.#takers(member, { topic, partition }, reachedBy, exhausted));
    return reached;
  }

  /** Returns the members not yet reached for which the partition is rack-local. */
  #takers(
    from: number,
    partition: TopicPartition,
    reachedBy: Map<number, Step>,
    exhausted: ReadonlySet<number>,
  ): number[] {
    const takers: number[] = [];
    for (const to of this.view.subscribersOf(partition.topic)) {
      this.#checks += 1;
      if (to === from || reachedBy.has(to) || exhausted.has(to)) continue;
      if (!this.isLocal(this.view.members[to]!, partition.topic, partition.partition)) continue;
      reachedBy.set(to, { from, to, partition });
      takers.push(to);
    }
    return takers;
  }
}

function stepsTo(
  end: number,
  start: number,
  reachedBy: ReadonlyMap<number, Step>,
  last: TopicPartition | undefined,
): readonly Step[] {
  const steps: Step[] = last === undefined ? [] : [{ from: end, to: start, partition: last }];
  for (let at = end; at !== start;) {
    const step = reachedBy.get(at)!;
    steps.push(step);
    at = step.from;
  }
  return steps;
}
