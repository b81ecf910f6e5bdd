import {
  type Decoded,
  type Encodable,
  DescribeConfigs,
  IncrementalAlterConfigs,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupHeartbeat,
} from '@trunkline/kafka-protocol';
import { type RawClient, until } from '@trunkline/test-support';
import { batch, fill } from './batches.js';
import type { Conversation } from './conversation.js';
import { type Topic, createGroup, createTopic } from './topics.js';

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4];
export const GROUP_RESOURCE = 32;
/** The epochs of a group rise at different steps on the two brokers. */
export const EPOCHS = { differs: ['memberEpoch', 'groupEpoch', 'assignmentEpoch'] };

export type Ack = readonly [first: number, last: number, ...types: number[]];
type FetchBody = Partial<Encodable<(typeof ShareFetch)['request']>>;

export function alterGroup(groupId: string, configs: Readonly<Record<string, string>>) {
  const entries = Object.entries(configs).map(([name, value]) => ({ name, configOperation: 0, value }));
  return {
    resources: [{ resourceType: GROUP_RESOURCE, resourceName: groupId, configs: entries }],
    validateOnly: false,
  };
}

/** Creates a topic with batches of the given sizes, and configures a group that reads it from the start. */
export async function shareSetup(conversation: Conversation, base: string, sizes: readonly number[], configs = {}) {
  const client = await conversation.connect();
  const topic = await createTopic(conversation, client, `share-${base}`);
  await fill(
    client,
    topic,
    sizes.map((size) => batch(Array.from({ length: size }, (_, at) => `v${at}`))),
  );
  const groupId = await createGroup(conversation, client, `share-${base}`);
  await client.send(
    IncrementalAlterConfigs,
    1,
    alterGroup(groupId, { 'share.auto.offset.reset': 'earliest', ...configs }),
  );
  await until(`${groupId} has its configs`, async () => {
    const resources = [
      { resourceType: GROUP_RESOURCE, resourceName: groupId, configurationKeys: ['share.auto.offset.reset'] },
    ];
    const { results } = await client.send(DescribeConfigs, 4, { resources, includeSynonyms: false });
    return results[0]?.configs[0]?.value !== 'latest';
  });
  const member = async (memberId: string) =>
    new ShareMember(conversation, await conversation.connect(), groupId, memberId.padEnd(22, 'A'), topic);
  return { client, topic, groupId, member };
}

/** A member of a share group that consumes partition 0 of one topic with raw requests. */
export class ShareMember {
  sessionEpoch = 0;
  memberEpoch = 0;

  constructor(
    readonly conversation: Conversation,
    readonly client: RawClient,
    readonly groupId: string,
    readonly memberId: string,
    readonly topic: Topic,
  ) {}

  /** Joins and waits for the assignment. Apache Kafka needs several heartbeats for that, so nothing is recorded. */
  async join(): Promise<this> {
    const { groupId, memberId } = this;
    await until(
      `${memberId} is assigned`,
      async () => {
        const request = { groupId, memberId, memberEpoch: this.memberEpoch, subscribedTopicNames: [this.topic.name] };
        const response = await this.client.send(ShareGroupHeartbeat, 1, request);
        if (response.errorCode === 0) this.memberEpoch = response.memberEpoch;
        return response.assignment?.topicPartitions.length === 1;
      },
      60_000,
    );
    return this;
  }

  heartbeat(label: string, fields: Partial<Encodable<(typeof ShareGroupHeartbeat)['request']>> = {}) {
    const { groupId, memberId, memberEpoch } = this;
    return this.conversation.send(
      this.client,
      label,
      ShareGroupHeartbeat,
      1,
      { groupId, memberId, memberEpoch, ...fields },
      EPOCHS,
    );
  }

  /** Fetches with the next session epoch. The first fetch waits until the share partition is loaded. */
  async fetch(
    label: string,
    fields: FetchBody = {},
    acks: readonly Ack[] = [],
    version = 2,
  ): Promise<Decoded<(typeof ShareFetch)['response']> | undefined> {
    const limits = { maxWaitMs: 10_000, minBytes: 1, maxBytes: 1_000_000, maxRecords: 500, batchSize: 500 };
    const request = { ...this.#session(acks), ...limits, forgottenTopicsData: [], ...fields };
    return this.#advance(await this.conversation.send(this.client, label, ShareFetch, version, request));
  }

  async acknowledge(
    label: string,
    acks: readonly Ack[],
    fields: Partial<Encodable<(typeof ShareAcknowledge)['request']>> = {},
    version = 2,
  ) {
    const request = { ...this.#session(acks), ...fields };
    return this.#advance(await this.conversation.send(this.client, label, ShareAcknowledge, version, request));
  }

  #session(acks: readonly Ack[]) {
    const acknowledgementBatches = acks.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
      firstOffset,
      lastOffset,
      acknowledgeTypes,
    }));
    const topics = [{ topicId: this.topic.id, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
    return { groupId: this.groupId, memberId: this.memberId, shareSessionEpoch: this.sessionEpoch, topics };
  }

  #advance<Response extends { errorCode: number }>(response: Response | undefined): Response | undefined {
    if (response?.errorCode === 0) this.sessionEpoch += 1;
    return response;
  }
}
