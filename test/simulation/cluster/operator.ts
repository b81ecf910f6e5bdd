import type { SimHost } from '../system/host.js';
import { VoterChanges } from './voters.js';
import type { TopicShape } from '../transactions/environment.js';

const TEMPORARY_TOPIC = 'temporary';
const OFFSETS = { name: '__consumer_offsets', partitions: 2 };
const REPLICAS = 3;

/** An operator who reassigns replicas, changes voters, and creates and deletes a topic while the cluster is in use. */
export class Operator {
  /** Whether the temporary topic may exist. */
  #mayTopicExist = false;
  #isBusy = false;
  readonly #voters: VoterChanges;

  constructor(
    private readonly host: SimHost,
    private readonly brokers: readonly number[],
  ) {
    this.#voters = new VoterChanges(host);
  }

  get isChangingVoters(): boolean {
    return this.#voters.isInProgress;
  }

  /** Call this only while all voters are active: a voter that has lost its disk is already being replaced. */
  changeVoters(): void {
    if (!this.#voters.isInProgress) void this.#voters.replaceOne();
  }

  /** Starts one admin operation. Its outcome is not checked, because the request may be lost or rejected. */
  act(topics: readonly TopicShape[]): void {
    if (this.#isBusy) return;
    const { random } = this.host.sim;
    this.#isBusy = true;
    const operation = random.chance(60)
      ? this.#reassign(topics)
      : this.#mayTopicExist
        ? this.#delete()
        : this.#create();
    void operation
      .catch((reason: unknown) => this.host.sim.trace(`${this.host.name}: ${String(reason)}`))
      .finally(() => (this.#isBusy = false));
  }

  async #reassign(topics: readonly TopicShape[]): Promise<void> {
    const { random } = this.host.sim;
    const topic = random.chance(20) ? OFFSETS : topics[random.below(topics.length)]!;
    const partition = random.below(topic.partitions);
    const left = [...this.brokers];
    const replicas = Array.from({ length: REPLICAS }, () => left.splice(random.below(left.length), 1)[0]!);
    const reassignment = { topic: topic.name, partition, replicas: random.chance(20) ? null : replicas };
    this.host.sim.trace(
      `reassigning ${topic.name}/${partition} to ${reassignment.replicas?.join() ?? 'its previous replicas'}`,
    );
    await this.host.client().admin().cluster.alterReassignments([reassignment]);
  }

  async #create(): Promise<void> {
    const client = this.host.client();
    await client.admin().topics.create([{ name: TEMPORARY_TOPIC, partitions: 2, replicationFactor: REPLICAS }]);
    this.#mayTopicExist = true;
    const producer = client.producer({ deliveryTimeoutMs: 2_000 });
    for (const partition of [0, 1]) producer.enqueue({ topic: TEMPORARY_TOPIC, partition, value: 'x' }, () => {});
  }

  async #delete(): Promise<void> {
    await this.host.client().admin().topics.delete([TEMPORARY_TOPIC]);
    this.#mayTopicExist = false;
  }
}
