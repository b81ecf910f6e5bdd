import type { Partition } from '@trunkline/broker';
import type { Uuid } from '@trunkline/kernel';
import type { SimBroker } from './node.js';
import type { SimController } from './controller.js';

/** The committed entries of one partition. Each offset is written once. */
class Committed {
  readonly entries = new Map<number, string>();
  /** The partition epoch at the last check. */
  partitionEpoch = -1;
  /** The number of entries at the last check. */
  checkedCount = 0;
}

/**
 * Checks the replicas, the controller and the responses to clients after every event.
 *
 * All replicas agree permanently below any replica's high watermark (log matching, consistent reads). The leader has
 * every committed entry (leader completeness). The leader's maximal ISR contains the controller's ISR (quorum
 * superset).
 */
export class History {
  readonly violations: string[] = [];
  readonly #committed = new Map<string, Committed>();
  /** The high watermark of each replica at the last check. A restarted broker has new `Partition` objects. */
  readonly #watermarks = new WeakMap<Partition, number>();
  readonly #checkedEpochs = new WeakMap<Partition, number>();
  /** By partition, the offset of every acknowledged value. */
  readonly acknowledged = new Map<string, Map<string, number>>();

  constructor(
    private readonly nodes: readonly SimBroker[],
    private readonly controller: SimController,
  ) {}

  /** Claims wait for the next check, because a response is handled before the check of the event that caused it. */
  readonly #claims: {
    readonly key: string;
    readonly at: number;
    readonly entry: string | undefined;
    readonly context: string;
  }[] = [];

  /**
   * Records that a client learned of a record at an offset, with its identity (`entry`) if known. It must be
   * committed.
   */
  claim(key: string, at: number, entry: string | undefined, context: string): void {
    this.#claims.push({ key, at, entry, context });
  }

  /** Runs after every event. */
  check(): void {
    for (const node of this.nodes) {
      for (const partition of node.running?.replicas.partitions() ?? []) {
        if (partition.ended !== undefined) continue;
        this.#checkReplica(node, partition);
      }
    }
    for (const [key, committed] of this.#committed) this.#checkIsr(key, committed);
    for (const { key, at, entry, context } of this.#claims.splice(0)) {
      const committed = this.#committedOf(key).entries.get(at);
      if (committed !== undefined && (entry === undefined || entry === committed)) continue;
      this.violation(
        `${context} ${entry ?? 'the record'} at offset ${at}, but the committed entry there is ${committed ?? 'missing'}`,
      );
    }
  }

  committed(key: string): ReadonlyMap<number, string> {
    return this.#committedOf(key).entries;
  }

  violation(what: string): void {
    if (this.violations.length < 20) this.violations.push(what);
  }

  #committedOf(key: string): Committed {
    const found = this.#committed.get(key) ?? new Committed();
    this.#committed.set(key, found);
    return found;
  }

  #checkReplica(node: SimBroker, partition: Partition): void {
    const key = `${partition.topicId} ${partition.index}`;
    const mirror = node.mirrors.get(key);
    if (mirror?.log !== partition.log) return;
    const committed = this.#committedOf(key);
    const name = `${partition.name} on ${node.id}`;
    const { highWatermark, log } = partition;
    if (highWatermark > log.endOffset)
      this.violation(`${name}: high watermark ${highWatermark} is above the log end ${log.endOffset}`);
    if (highWatermark < log.startOffset)
      this.violation(`${name}: high watermark ${highWatermark} is below the log start ${log.startOffset}`);
    this.#checkLeader(node, partition, committed);
    const from = Math.max(this.#watermarks.get(partition) ?? 0, log.startOffset);
    for (let at = from; at < highWatermark; at++) {
      const stored = mirror.entries.get(at);
      const expected = committed.entries.get(at);
      if (stored === undefined)
        this.violation(`${name}: offset ${at} is missing below the high watermark ${highWatermark}`);
      else if (expected === undefined) committed.entries.set(at, stored);
      else if (stored !== expected)
        this.violation(`${name}: offset ${at} holds ${stored}, but ${expected} was committed`);
    }
    if ((this.#watermarks.get(partition) ?? 0) > highWatermark)
      this.violation(`${name}: the high watermark went back to ${highWatermark}`);
    this.#watermarks.set(partition, highWatermark);
  }

  /** Every ISR member can be elected, so it must have every committed entry. */
  #checkIsr(key: string, committed: Committed): void {
    const [topicId, index] = key.split(' ');
    const state = this.controller.image.topics.byId(topicId as Uuid)?.partitions[Number(index)];
    if (state === undefined) return;
    const isNew =
      state.partitionEpoch !== committed.partitionEpoch || committed.entries.size !== committed.checkedCount;
    committed.partitionEpoch = state.partitionEpoch;
    committed.checkedCount = committed.entries.size;
    for (const id of state.isr) {
      const mirror = this.nodes[id - 1]?.mirrors.get(key);
      if (mirror === undefined || !(isNew || mirror.wasTruncated)) continue;
      mirror.wasTruncated = false;
      for (const [at, entry] of committed.entries) {
        if (at < mirror.log.startOffset || mirror.entries.get(at) === entry) continue;
        this.violation(`${key}: ${id} is in the ISR without ${entry} at offset ${at}, which was committed`);
        return;
      }
    }
  }

  #checkLeader(node: SimBroker, partition: Partition, committed: Committed): void {
    const key = `${partition.topicId} ${partition.index}`;
    const state = this.#stateOf(partition);
    if (!partition.isLeader || state?.leaderEpoch !== partition.leaderEpoch || state.leader !== node.id) return;
    const name = `${partition.name} on ${node.id}`;
    if (this.#checkedEpochs.get(partition) !== partition.leaderEpoch && this.#isServing(partition)) {
      this.#checkedEpochs.set(partition, partition.leaderEpoch);
      const { entries } = node.mirrors.get(key)!;
      for (const [at, entry] of committed.entries) {
        if (at < partition.log.startOffset || entries.get(at) === entry) continue;
        this.violation(
          `${name} leads in epoch ${state.leaderEpoch} without ${entry} at offset ${at}, which was committed`,
        );
      }
    }
    const { replication } = partition;
    if (replication === undefined) return;
    const maximal = replication.maximalIsr;
    for (const id of state.isr) {
      if (!maximal.includes(id)) this.violation(`${name}: ${id} is in the controller's ISR but not in the leader's`);
    }
  }

  #isServing(partition: Partition): boolean {
    try {
      partition.mustLead();
      return true;
    } catch {
      return false;
    }
  }

  #stateOf({ topicId, index }: Partition) {
    return this.#image.topics.byId(topicId)?.partitions[index];
  }

  get #image() {
    return this.controller.image;
  }
}
