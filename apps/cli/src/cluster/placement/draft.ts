/** A broker that may receive replicas. */
export interface PlacementNode {
  readonly nodeId: number;
  readonly rack: string | undefined;
}

/** A partition while its placement is planned. */
export interface Draft {
  readonly topic: string;
  readonly partition: number;
  /** The replicas that it has now. */
  readonly from: readonly number[];
  /** The planned replicas, the preferred leader first. */
  readonly replicas: number[];
}

/** Counts replicas or leaders on each node, in all topics and in each. */
export class Tally {
  readonly #total = new Map<number, number>();
  readonly #byTopic = new Map<string, Map<number, number>>();

  of(nodeId: number): number {
    return this.#total.get(nodeId) ?? 0;
  }

  inTopic(topic: string, nodeId: number): number {
    return this.#byTopic.get(topic)?.get(nodeId) ?? 0;
  }

  add(topic: string, nodeId: number, by = 1): void {
    this.#byTopic.getOrInsert(topic, new Map()).set(nodeId, this.inTopic(topic, nodeId) + by);
    this.#total.set(nodeId, this.of(nodeId) + by);
  }

  transfer(topic: string, from: number, to: number): void {
    this.add(topic, from, -1);
    this.add(topic, to);
  }
}
