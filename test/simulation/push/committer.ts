import { GroupMember, type KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { OffsetCommit } from '@trunkline/kafka-protocol';
import type { SimHost } from '../system/host.js';

const GROUP = 'committer';
const PAUSE_MS_MAX = 300;
/** Spreads the commits of a round over the time in which the first is replicated and acknowledged. */
const GAP_MS_MAX = 20;
/** The rounds that must succeed once faults have stopped. */
const RECOVERY_ROUNDS = 2;

/**
 * The only member of a group. In each round it makes a few overlapping commits of rising offsets.
 * If the last is acknowledged, the coordinator must return exactly that offset.
 */
export class Committer {
  readonly violations: string[] = [];
  readonly #client: KafkaClient;
  readonly #member: GroupMember;
  #offset = 0;
  #acknowledged = 0;
  /** The offsets that requests may have had when they lost their connection. These may be applied after later ones. */
  readonly #abandoned = new Set<number>();
  /** By API, the broker that responded last. */
  readonly #responders = new Map<string, number>();
  /** A wrong offset. It counts only if that broker accepts the next commit, since a deposed coordinator may be stale. */
  #suspect: { readonly nodeId: number | undefined; readonly text: string } | undefined;
  #rounds = 0;
  #roundsTarget: number | undefined;

  constructor(
    readonly host: SimHost,
    private readonly topic: string,
  ) {
    this.#client = host.client({
      responseReceived: (api, nodeId) => void this.#responders.set(api, nodeId),
      requestFailed: (api) => {
        if (api !== OffsetCommit.name) return;
        for (let offset = this.#acknowledged + 1; offset <= this.#offset; offset++) this.#abandoned.add(offset);
      },
    });
    const options = {
      groupId: GROUP,
      topics: [topic],
      sessionTimeoutMs: 6_000,
      heartbeatMs: 1_000,
      rebalanceTimeoutMs: 4_000,
      revokeTimeoutMs: 2_000,
      retryBackoffMaxMs: 300,
      commitTimeoutMs: 5_000,
    };
    this.#member = new GroupMember(this.#client.cluster, options, { onAssigned() {}, onRevoked() {}, onLost() {} });
    this.#member.ready.catch(() => {}); // Its commits fail too, which `pendingWork` reports.
    void this.#run();
  }

  /** Call repeatedly once faults have stopped. */
  pendingWork(): string[] {
    this.#roundsTarget ??= this.#rounds + RECOVERY_ROUNDS;
    return this.#rounds >= this.#roundsTarget ? [] : [`${this.host.name} cannot commit: ${this.#member.lastError}`];
  }

  async #run(): Promise<void> {
    const { host } = this;
    while (this.#rounds < (this.#roundsTarget ?? Infinity)) {
      await host.pause(host.sim.random.below(PAUSE_MS_MAX));
      try {
        await this.#commitRound();
        await this.#check();
      } catch (reason) {
        if (!(reason instanceof KafkaError)) this.violations.push(`${host.name} failed: ${String(reason)}`);
      }
    }
  }

  async #commitRound(): Promise<void> {
    const { random } = this.host.sim;
    for (let left = random.below(3); left > 0; left--) {
      this.#commit().catch(() => {}); // The last commit of the round supersedes it.
      await this.host.pause(random.below(GAP_MS_MAX));
    }
    await this.#commit();
  }

  async #commit(): Promise<void> {
    const offset = ++this.#offset;
    await this.#member.commit([{ topic: this.topic, partition: 0, offset }]);
    this.#acknowledged = Math.max(this.#acknowledged, offset);
    const suspect = this.#suspect;
    this.#suspect = undefined;
    if (suspect !== undefined && suspect.nodeId === this.#responders.get(OffsetCommit.name))
      this.violations.push(suspect.text);
  }

  async #check(): Promise<void> {
    const [found] = await this.#member.committed([{ topic: this.topic, partition: 0 }]);
    const offset = found?.offset ?? -1;
    this.#rounds += 1;
    if (offset === this.#offset || this.#abandoned.has(offset)) return;
    // The offsets are not those of records, so the broker may limit one to the end of a log that has had a loss. Only
    // then does a commit without a leader epoch come back with one.
    if (found !== undefined && found.leaderEpoch >= 0 && offset < this.#offset) return;
    const text = `${this.host.name} committed offset ${this.#offset}, but the coordinator has ${offset}`;
    this.#suspect = { nodeId: this.#responders.get('OffsetFetch'), text };
  }
}
