import {
  type Consumer,
  type FetchedRecord,
  type TopicPartition,
  KafkaError,
  cooperativeStickyAssignor,
  rangeAssignor,
} from '@trunkline/kafka-client';
import type { GroupHistory } from './history.js';
import type { SimHost } from './host.js';
import { toSeenRecord } from './fetcher.js';

const SESSION_MS = 3_000;
const POLL_MS = 300;
const REVOKE_MS = 2_000;
const CLOSE_MS = 5_000;
/** Errors that a commit may fail with after a rebalance or during a long broker outage. */
const EXPECTED_COMMIT_ERRORS: readonly string[] = [
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'REBALANCE_IN_PROGRESS',
  'CLOSED',
  'TIMED_OUT',
];

/** One period in which a member owns a partition, from assignment to revocation. */
interface Ownership {
  /** The next expected offset. Undefined before the first record. */
  nextOffset: number | undefined;
  isOver: boolean;
}

/** A group member that handles each record with a random delay, and commits afterwards. */
export class SimMember {
  readonly violations: string[] = [];
  readonly #consumer: Consumer;
  readonly #ownerships = new Map<number, Ownership>();
  #handling: Promise<void> = Promise.resolve();
  #leaving: Promise<void> | undefined;
  hasLeft = false;

  constructor(
    readonly host: SimHost,
    readonly history: GroupHistory,
    isEager: boolean,
  ) {
    const { random } = host.sim;
    // OffsetCommit has no sequence number, so only a reset keeps an abandoned commit from overwriting a later one.
    host.network.machine(host.name).canReset = true;
    const isAuto = random.chance(40);
    const consumer = host.client().consumer({
      reset: 'earliest',
      push: host.usesPush,
      maxWaitMs: 1 + random.below(300),
      requestTimeoutMs: 1_500,
      maxPollRecords: 1 + random.below(20),
      autoCommitIntervalMs: isAuto ? 50 + random.below(500) : 0,
    });
    this.#consumer = consumer;
    const joined = consumer.subscribe(
      {
        groupId: history.group,
        topics: [history.topic.topic],
        sessionTimeoutMs: SESSION_MS,
        heartbeatMs: 300,
        rebalanceTimeoutMs: 4_000,
        revokeTimeoutMs: REVOKE_MS,
        retryBackoffMaxMs: 300,
        commitTimeoutMs: 5_000,
        assignors: [isEager ? rangeAssignor : cooperativeStickyAssignor],
      },
      {
        onAssigned: (partitions) => this.#assigned(partitions),
        onRevoked: (partitions) => this.#revoked(partitions, isAuto),
        onLost: (partitions) => this.#release(partitions),
      },
    );
    void joined.then(
      () => this.#run(isAuto),
      (reason: unknown) => this.#onError('failed to join', reason),
    );
  }

  /** The partitions that it currently owns. */
  get partitions(): readonly number[] {
    return [...this.#ownerships.keys()].toSorted((left, right) => left - right);
  }

  get isLeaving(): boolean {
    return this.#leaving !== undefined;
  }

  get problem(): string | undefined {
    return this.#consumer.lastError;
  }

  /** Leaves the group gracefully. */
  leave(): void {
    this.host.sim.trace(`${this.host.name} leaves`);
    this.#leaving ??= this.#consumer.close(CLOSE_MS).then(() => void (this.hasLeft = true));
  }

  async #run(isAuto: boolean): Promise<void> {
    while (this.host.alive && this.#leaving === undefined) {
      try {
        const records = await this.#consumer.poll(POLL_MS);
        await (this.#handling = this.#handleAll(records));
        if (!isAuto && records.length > 0) await this.#consumer.commit();
      } catch (reason) {
        if (this.#leaving !== undefined) return;
        this.#onError('failed', reason);
        await this.host.pause(100);
      }
    }
  }

  async #handleAll(records: readonly FetchedRecord[]): Promise<void> {
    // Records belong to the ownership at the time of the poll, which may have ended by the time they are handled.
    const ownerships = new Map(this.#ownerships);
    for (const record of records) {
      const ownership = ownerships.get(record.partition);
      if (ownership === undefined)
        this.violations.push(
          `${this.#describe(record.partition)}: received a record of a partition that it does not own`,
        );
      else if (!ownership.isOver) await this.#handle(record, ownership);
    }
  }

  async #handle(record: FetchedRecord, ownership: Ownership): Promise<void> {
    const { host, history } = this;
    const { partition, offset } = record;
    const { min, max } = history.startRange(partition);
    if (ownership.nextOffset === undefined && offset > max)
      this.violations.push(
        `${this.#describe(partition)}: started at offset ${offset}, but ${max} has not been handled`,
      );
    if (ownership.nextOffset === undefined && offset < min)
      this.violations.push(`${this.#describe(partition)}: started at offset ${offset}, but ${min} is committed`);
    if (ownership.nextOffset !== undefined && offset !== ownership.nextOffset) {
      this.violations.push(`${this.#describe(partition)}: received offset ${offset}, expected ${ownership.nextOffset}`);
    }
    ownership.nextOffset = offset + 1;
    history.topic.seen(toSeenRecord(record), host.name);
    const { random } = host.sim;
    await host.pause(random.below(random.chance(3) ? 1_500 : 4));
    host.sim.trace(`${host.name} handled ${partition}/${offset}`);
    history.handled(partition, offset);
  }

  #assigned(partitions: readonly TopicPartition[]): void {
    for (const { partition } of partitions) {
      this.host.sim.trace(`${this.host.name} is assigned ${partition}`);
      const before = this.#ownerships.get(partition);
      if (before !== undefined) before.isOver = true;
      this.#ownerships.set(partition, { nextOffset: undefined, isOver: false });
    }
  }

  /**
   * Finishes the polled records and commits them. Skips the commit after the revoke timeout, when another member may be
   * the owner.
   */
  async #revoked(partitions: readonly TopicPartition[], isAuto: boolean): Promise<void> {
    const ownerships = partitions.map(({ partition }) => this.#ownerships.get(partition));
    const untilMs = this.host.nowMs + REVOKE_MS;
    await this.#handling;
    const own = partitions.filter(({ partition }, index) => this.#ownerships.get(partition) === ownerships[index]);
    const offsets = own.flatMap(({ topic, partition }) => {
      const nextOffset = this.#ownerships.get(partition)?.nextOffset;
      return nextOffset === undefined ? [] : [{ topic, partition, offset: nextOffset }];
    });
    this.#release(own);
    if (isAuto || offsets.length === 0 || this.host.nowMs >= untilMs) return;
    await this.#consumer
      .commit(offsets)
      .catch((reason: unknown) => this.#onError('failed to commit on revocation', reason));
  }

  #release(partitions: readonly TopicPartition[]): void {
    for (const { partition } of partitions) {
      this.host.sim.trace(`${this.host.name} loses ${partition}`);
      const ownership = this.#ownerships.get(partition);
      if (ownership !== undefined) ownership.isOver = true;
      this.#ownerships.delete(partition);
    }
  }

  #onError(what: string, reason: unknown): void {
    const code = reason instanceof KafkaError ? reason.code : undefined;
    this.host.sim.trace(`${this.host.name} ${what}: ${code ?? 'unexpected error'}`);
    if (code === undefined || !EXPECTED_COMMIT_ERRORS.includes(code))
      this.violations.push(`${this.host.name} ${what}: ${String(reason)}`);
  }

  #describe(partition: number): string {
    return `${this.host.name} of ${this.history.topic.topic}/${partition}`;
  }
}
