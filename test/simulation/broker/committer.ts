import { FindCoordinator, OffsetCommit, OffsetFetch, errorName } from '@trunkline/kafka-protocol';
import type { Goal } from './producer.js';
import { NoResponseError, SimClient, type SimNode } from './node.js';

/** Errors from a coordinator that is not ready yet. */
const NOT_READY_ERRORS: ReadonlySet<string> = new Set(['COORDINATOR_LOAD_IN_PROGRESS', 'COORDINATOR_NOT_AVAILABLE']);
const RETRY_US = 20_000;
const TRIES_MAX = 200;

/**
 * A group without members that commits increasing offsets for one partition, and checks that acknowledged ones survive.
 */
export class SimCommitter {
  readonly violations: string[] = [];
  readonly #client: SimClient;
  #sent = 0;
  #acknowledged = 0;
  #busy = false;

  constructor(
    readonly group: string,
    readonly node: SimNode,
    readonly topic: string,
    readonly index: number,
  ) {
    this.#client = new SimClient(node);
  }

  /** A goal that is reached when the acknowledged offset has advanced by `commits`. */
  goal(commits: number): Goal {
    const target = this.#acknowledged + commits;
    return { name: this.#name, isReached: () => this.#acknowledged >= target, act: () => this.act() };
  }

  /** Commits the next offset without waiting for the response. */
  act(): void {
    if (this.#busy || !this.node.up) return;
    this.#busy = true;
    void this.#commit(++this.#sent)
      .catch((reason: unknown) => {
        if (!(reason instanceof NoResponseError)) this.violations.push(`${this.#name}: ${String(reason)}`);
      })
      .finally(() => (this.#busy = false));
  }

  /** Checks that the stored offset is the last acknowledged one, or one that was sent after it. */
  async check(): Promise<void> {
    if (this.#acknowledged === 0) return;
    const { sim, lifetime } = this.node;
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const [error, offset] = await this.#fetch();
      if (NOT_READY_ERRORS.has(error)) {
        await sim.pause(RETRY_US, 'retry', lifetime);
        continue;
      }
      const isExpected = error === 'NONE' && offset >= this.#acknowledged && offset <= this.#sent;
      if (!isExpected) {
        const range = `${this.#acknowledged} to ${this.#sent}`;
        this.violations.push(`${this.#name}: the committed offset is ${offset} (${error}), expected ${range}`);
      }
      return;
    }
    this.violations.push(`${this.#name}: the coordinator did not become available`);
  }

  async #commit(offset: number): Promise<void> {
    // As on Apache Kafka, the first FindCoordinator request creates the offsets topic.
    if (this.#acknowledged === 0) await this.#client.send(FindCoordinator, 3, { key: this.group, keyType: 0 });
    const partition = { partitionIndex: this.index, committedOffset: BigInt(offset), committedMetadata: `${offset}` };
    const response = await this.#client.send(OffsetCommit, 8, {
      groupId: this.group,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      topics: [{ name: this.topic, partitions: [partition] }],
    });
    const error = errorName(response.topics[0]!.partitions[0]!.errorCode);
    this.node.sim.trace(`${this.#name} ${offset} ${error}`);
    if (error === 'NONE') this.#acknowledged = offset;
  }

  async #fetch(): Promise<[error: string, offset: number]> {
    const response = await this.#client.send(OffsetFetch, 8, {
      groups: [{ groupId: this.group, topics: [{ name: this.topic, partitionIndexes: [this.index] }] }],
    });
    const found = response.groups[0]!;
    if (found.errorCode !== 0) return [errorName(found.errorCode), -1];
    const partition = found.topics[0]!.partitions[0]!;
    return [errorName(partition.errorCode), Number(partition.committedOffset)];
  }

  get #name(): string {
    return `${this.group} of ${this.topic}-${this.index}`;
  }
}
