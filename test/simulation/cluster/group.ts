import {
  type Consumer,
  type FetchedRecord,
  KafkaError,
  type TopicPartition,
  rangeAssignor,
} from '@trunkline/kafka-client';
import type { History, Reading } from '../../e2e/cluster/history.js';
import type { SimHost } from '../system/host.js';
import { type ClusterTopic, numberIn } from './clients.js';

const POLL_MS = 200;
/** How long a commit with an unknown outcome may still be in flight. */
const COMMIT_IN_FLIGHT_MS_MAX = 15_000;

interface Commit {
  readonly offset: number;
  readonly atMs: number;
}

/** Tracks what a group has handled and committed in one topic, as reported by its members. */
export class GroupLedger {
  readonly violations: string[] = [];
  readonly #handled: Set<number>[];
  /** By partition, the offset below which every record has been handled. */
  readonly handledTo: number[];
  readonly #floor: number[];
  readonly #inFlight: Set<Commit>[];

  constructor(
    readonly id: string,
    readonly topic: ClusterTopic,
  ) {
    const each = <T>(of: () => T): T[] => Array.from({ length: topic.partitions }, of);
    this.#handled = each(() => new Set<number>());
    this.handledTo = each(() => 0);
    this.#floor = each(() => 0);
    this.#inFlight = each(() => new Set<Commit>());
  }

  handled(partition: number, offset: number): void {
    const handled = this.#handled[partition]!;
    handled.add(offset);
    while (handled.has(this.handledTo[partition]!)) this.handledTo[partition]! += 1;
  }

  /** Checks a member's first offset. It must not be below the committed offset, or beyond the handled records. */
  checkStart(member: string, partition: number, offset: number): void {
    const where = `${member} starts ${this.topic.name}/${partition} at offset ${offset}`;
    if (offset < this.#floor[partition]!) this.violations.push(`${where}, but ${this.#floor[partition]} is committed`);
    if (offset > this.handledTo[partition]!)
      this.violations.push(`${where}, but ${this.handledTo[partition]} has not been handled`);
  }

  /** Checks the offset that the coordinator returns after all commits have ended. */
  checkFinalOffset(partition: number, offset: number): void {
    if (offset < this.#floor[partition]!)
      this.violations.push(
        `${this.id} has offset ${offset} in partition ${partition}, but ${this.#floor[partition]} was committed`,
      );
  }

  commitSent(partition: number, offset: number, atMs: number): Commit {
    const commit = { offset, atMs };
    this.#inFlight[partition]!.add(commit);
    return commit;
  }

  /**
   * Records an acknowledged commit. Commits that are still in flight may be applied after it, so they limit the floor.
   */
  commitAcknowledged(partition: number, commit: Commit, nowMs: number): void {
    const inFlight = this.#inFlight[partition]!;
    inFlight.delete(commit);
    let floor = commit.offset;
    for (const other of inFlight) {
      if (nowMs - other.atMs > COMMIT_IN_FLIGHT_MS_MAX) inFlight.delete(other);
      else floor = Math.min(floor, other.offset);
    }
    this.#floor[partition] = floor;
  }
}

/** A group member that reads its assigned partitions and commits what it has read. */
export class Member {
  readonly violations: string[] = [];
  readonly #consumer: Consumer;
  readonly #ownerships = new Map<number, Reading>();
  /** Whether it mostly relies on automatic commits, which its own commits then meet in flight. */
  readonly #isAuto: boolean;
  #isLeaving = false;

  constructor(
    readonly host: SimHost,
    private readonly ledger: GroupLedger,
    private readonly history: History,
  ) {
    const { random } = host.sim;
    this.#isAuto = random.chance(50);
    this.#consumer = host.client().consumer({
      reset: 'earliest',
      push: host.usesPush,
      maxWaitMs: 1 + random.below(300),
      requestTimeoutMs: 1_500,
      maxPollRecords: 1 + random.below(20),
      ...(this.#isAuto && { autoCommitIntervalMs: 100 + random.below(500) }),
    });
    void this.#join();
  }

  get partitions(): readonly number[] {
    return [...this.#ownerships.keys()];
  }

  get problem(): string | undefined {
    return this.#consumer.lastError;
  }

  /** Leaves the group gracefully, then calls `onLeft`. */
  leave(onLeft: () => void): void {
    if (this.#isLeaving) return;
    this.#isLeaving = true;
    void this.#consumer.close(5_000).then(onLeft);
  }

  async #join(): Promise<void> {
    const { ledger, host } = this;
    const options = {
      groupId: ledger.id,
      topics: [ledger.topic.name],
      sessionTimeoutMs: 3_000,
      heartbeatMs: 300,
      rebalanceTimeoutMs: 4_000,
      revokeTimeoutMs: 2_000,
      retryBackoffMaxMs: 300,
      commitTimeoutMs: 5_000,
      assignors: [rangeAssignor],
    };
    const release = (partitions: readonly TopicPartition[]): void => {
      for (const { partition } of partitions) this.#ownerships.delete(partition);
    };
    const onAssigned = (partitions: readonly TopicPartition[]): void => {
      for (const { partition } of partitions) this.#acquire(partition);
    };
    try {
      await this.#consumer.subscribe(options, { onAssigned, onRevoked: async (all) => release(all), onLost: release });
    } catch (reason) {
      if (!(reason instanceof KafkaError)) this.violations.push(`${host.name} failed to join: ${String(reason)}`);
      return host.crash(true); // A supervisor would restart it; here other members join instead.
    }
    await this.#run();
  }

  #acquire(partition: number): void {
    const { history, host, ledger } = this;
    this.#ownerships.set(partition, history.reading(host.name, ledger.topic.first + partition, 'assign'));
  }

  async #run(): Promise<void> {
    while (this.host.alive && !this.#isLeaving) {
      try {
        const ownerships = new Map(this.#ownerships);
        const records = await this.#consumer.poll(POLL_MS);
        for (const record of records) this.#handle(record, ownerships);
        if (!this.#isAuto || this.host.sim.random.chance(25)) await this.#commit(records);
      } catch (reason) {
        if (!(reason instanceof KafkaError) && !this.#isLeaving)
          this.violations.push(`${this.host.name} failed: ${String(reason)}`);
        await this.host.pause(100);
      }
    }
  }

  #handle({ partition, offset, value }: FetchedRecord, before: ReadonlyMap<number, Reading>): void {
    const ownership = this.#ownerships.get(partition);
    if (ownership === undefined) {
      if (!before.has(partition))
        this.violations.push(`${this.host.name} received a record of partition ${partition}, which it does not own`);
      return;
    }
    if (ownership.seen.length === 0) this.ledger.checkStart(this.host.name, partition, offset);
    ownership.seen.push({ offset, value: numberIn(value) });
    this.ledger.handled(partition, offset);
  }

  async #commit(records: readonly FetchedRecord[]): Promise<void> {
    const { ledger, host } = this;
    const { sim } = host;
    const nextOffsets = new Map<number, number>();
    for (const { partition, offset } of records)
      if (this.#ownerships.has(partition)) nextOffsets.set(partition, offset + 1);
    if (nextOffsets.size === 0) return;
    const sent = [...nextOffsets].map(([partition, offset]) => ({
      partition,
      commit: ledger.commitSent(partition, offset, sim.nowMs),
    }));
    const offsets = [...nextOffsets].map(([partition, offset]) => ({ topic: ledger.topic.name, partition, offset }));
    await this.#consumer.commit(offsets);
    sim.trace(`${host.name} committed ${[...nextOffsets].join(' ')}`);
    for (const { partition, commit } of sent) ledger.commitAcknowledged(partition, commit, sim.nowMs);
  }
}
