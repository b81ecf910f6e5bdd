import type { Uuid } from '@trunkline/kernel';
import {
  CreateTopics,
  DeleteRecords,
  DeleteTopics,
  DescribeConfigs,
  IncrementalAlterConfigs,
  Metadata,
  errorName,
} from '@trunkline/kafka-protocol';
import { PartitionLedger } from './ledger.js';
import { NoResponseError, SimClient, type SimNode } from './node.js';
import { SimCommitter } from './committer.js';
import { SimProducer } from './producer.js';
import { SimReader, checkLog } from './reader.js';

const TOPIC_RESOURCE = 2;
const SET = 0;
/** The config that is altered and checked. It has no other effect, because no batch is that large. */
const TRACKED_CONFIG = 'max.message.bytes';
const TRACKED_CONFIG_BASE = 1_000_000;
const ZERO_ID = 'AAAAAAAAAAAAAAAAAAAAAA' as Uuid;

/** `creating` and `deleting` mean that the request was sent, and its outcome is unknown until the next check. */
type TopicState = 'creating' | 'exists' | 'deleting' | 'deleted';

/** A topic, its clients, and everything they were told about it. */
export class SimTopic {
  readonly violations: string[] = [];
  readonly ledgers: readonly PartitionLedger[];
  readonly producers: readonly SimProducer[];
  readonly readers: readonly SimReader[];
  readonly committers: readonly SimCommitter[];
  state: TopicState = 'creating';
  #id: Uuid | undefined;
  #revisionSent = 0;
  #revisionAcknowledged = 0;
  #busy = false;
  readonly #client: SimClient;
  readonly #hasRetention: boolean;

  constructor(
    readonly name: string,
    readonly node: SimNode,
    incarnation: number,
  ) {
    const { random } = node.sim;
    this.#client = new SimClient(node);
    this.#hasRetention = random.chance(40);
    const count = 1 + random.below(3);
    this.ledgers = Array.from({ length: count }, (_, index) => new PartitionLedger(name, index, this.#hasRetention));
    this.producers = this.ledgers.flatMap((ledger, index) =>
      Array.from({ length: 1 + random.below(2) }, (_, which) => {
        return new SimProducer(`p${which}-${index}-${incarnation}`, node, ledger, random.chance(70) ? -1 : 1);
      }),
    );
    this.readers = this.ledgers.map((ledger) => new SimReader(node, ledger));
    this.committers = this.ledgers.map(
      ({ index }) => new SimCommitter(`g${index % 2}-${incarnation}`, node, name, index),
    );
  }

  get allViolations(): string[] {
    const sources = [this, ...this.ledgers, ...this.producers, ...this.readers, ...this.committers];
    return sources.flatMap(({ violations }) => violations);
  }

  create(): void {
    const { random } = this.node.sim;
    const configs = {
      'segment.index.bytes': String(24 + 12 * random.below(12)),
      'segment.ms': String(200 + random.below(20_000)),
      ...(this.#hasRetention ? { 'retention.bytes': String(3000 + random.below(20_000)) } : {}),
      ...(this.#hasRetention && random.chance(70) ? { 'retention.ms': String(200 + random.below(3000)) } : {}),
    };
    this.#request('creating', async () => {
      const response = await this.#client.send(CreateTopics, 7, {
        topics: [
          {
            name: this.name,
            numPartitions: this.ledgers.length,
            replicationFactor: 1,
            assignments: [],
            configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
          },
        ],
        timeoutMs: 30_000,
      });
      const { errorCode, topicId } = response.topics[0]!;
      if (errorCode === 0) [this.state, this.#id] = ['exists', topicId];
      return errorName(errorCode);
    });
  }

  delete(): void {
    this.state = 'deleting';
    this.#request('deleting', async () => {
      const topics = [{ name: this.name, topicId: ZERO_ID }];
      const { errorCode } = (await this.#client.send(DeleteTopics, 6, { topics, timeoutMs: 30_000 })).responses[0]!;
      if (errorCode === 0) this.state = 'deleted';
      return errorName(errorCode);
    });
  }

  alter(): void {
    const revision = ++this.#revisionSent;
    this.#request('altering', async () => {
      const configs = [{ name: TRACKED_CONFIG, configOperation: SET, value: String(TRACKED_CONFIG_BASE + revision) }];
      const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: this.name, configs }];
      const response = await this.#client.send(IncrementalAlterConfigs, 1, { resources, validateOnly: false });
      const { errorCode } = response.responses[0]!;
      if (errorCode === 0) this.#revisionAcknowledged = revision;
      return errorName(errorCode);
    });
  }

  deleteRecords(): void {
    const { random } = this.node.sim;
    const ledger = this.ledgers[random.below(this.ledgers.length)]!;
    const offset = ledger.startMin + random.below(ledger.watermark - ledger.startMin + 1);
    ledger.startMax = Math.max(ledger.startMax, offset);
    this.#request('deleting records of', async () => {
      const partitions = [{ partitionIndex: ledger.index, offset: BigInt(offset) }];
      const response = await this.#client.send(DeleteRecords, 2, {
        topics: [{ name: this.name, partitions }],
        timeoutMs: 30_000,
      });
      const { errorCode, lowWatermark } = response.topics[0]!.partitions[0]!;
      if (errorCode === 0) ledger.startMin = Math.max(ledger.startMin, offset, Number(lowWatermark));
      return errorName(errorCode);
    });
  }

  /** Checks the topic against all earlier responses. Call it only while no other request is in flight. */
  async check(): Promise<void> {
    const response = await this.#client.send(Metadata, 12, { topics: null, allowAutoTopicCreation: false });
    const found = response.topics.find(({ name }) => name === this.name);
    if (this.state === 'exists' && found === undefined) this.#violation('the topic was created but does not exist');
    if (this.state === 'deleted' && found !== undefined) this.#violation('the topic was deleted but exists again');
    if (found === undefined) return void (this.state = 'deleted');
    this.state = 'exists';
    if (this.#id !== undefined && found.topicId !== this.#id)
      this.#violation(`the topic ID is ${found.topicId}, expected ${this.#id}`);
    this.#id = found.topicId;
    if (found.partitions.length !== this.ledgers.length)
      this.#violation(`the topic has ${found.partitions.length} partitions, expected ${this.ledgers.length}`);
    await this.#checkConfig();
    for (const ledger of this.ledgers) await checkLog(this.#client, ledger);
    for (const committer of this.committers) await committer.check();
  }

  async #checkConfig(): Promise<void> {
    if (this.#revisionAcknowledged === 0) return;
    const resource = { resourceType: TOPIC_RESOURCE, resourceName: this.name, configurationKeys: [TRACKED_CONFIG] };
    const response = await this.#client.send(DescribeConfigs, 4, { resources: [resource] });
    const value = Number(response.results[0]!.configs[0]?.value) - TRACKED_CONFIG_BASE;
    if (value >= this.#revisionAcknowledged && value <= this.#revisionSent) return;
    this.#violation(
      `${TRACKED_CONFIG} has revision ${value}, expected ${this.#revisionAcknowledged} to ${this.#revisionSent}`,
    );
  }

  /** Sends one admin request at a time, so that their order is known. */
  #request(what: string, request: () => Promise<string>): void {
    if (this.#busy) return;
    this.#busy = true;
    void request()
      .then(
        (error) => this.node.sim.trace(`${what} ${this.name}: ${error}`),
        (reason: unknown) => {
          if (!(reason instanceof NoResponseError)) this.#violation(`${what}: ${String(reason)}`);
        },
      )
      .finally(() => (this.#busy = false));
  }

  /** Whether an admin request is in flight. */
  get busy(): boolean {
    return this.#busy;
  }

  #violation(text: string): void {
    this.violations.push(`${this.name}: ${text}`);
  }
}
