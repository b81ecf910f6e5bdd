import {
  AddOffsetsToTxn,
  ConsumerGroupHeartbeat,
  DeleteGroups,
  DeleteTopics,
  EndTxn,
  FindCoordinator,
  InitProducerId,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
  TxnOffsetCommit,
  type TxnOffsetCommitRequest,
  errorName,
} from '@trunkline/kafka-protocol';
import { type RawClient, until } from '@trunkline/test-support';
import type { Conversation } from '../conversation.js';
import { Member } from '../group-member.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, createGroup, createTopic } from '../topics.js';

const ANY_ORDER = { unordered: ['topics', 'partitions'] };

const offsetsOf = (name: string, offset: number, partitionIndex = 0, committedMetadata: string | null = 'note') => ({
  name,
  partitions: [{ partitionIndex, committedOffset: BigInt(offset), committedLeaderEpoch: 3, committedMetadata }],
});

/** A transactional producer that commits the offsets of one topic for one group. Only its commits are recorded. */
class OffsetProducer {
  producer = { producerId: -1n, producerEpoch: -1 };

  constructor(
    private readonly conversation: Conversation,
    readonly client: RawClient,
    readonly transactionalId: string,
    readonly groupId: string,
    readonly topic: string,
  ) {}

  static async start(conversation: Conversation, base: string, groupId?: string): Promise<OffsetProducer> {
    const name = `txn-offsets-${base}`;
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, name, { partitions: 2 });
    const group = groupId ?? (await createGroup(conversation, client, name));
    return new OffsetProducer(conversation, client, conversation.name(name), group, topic.name).init();
  }

  /** Another producer for the same group and topic. */
  other(): Promise<OffsetProducer> {
    return new OffsetProducer(
      this.conversation,
      this.client,
      `${this.transactionalId}-2`,
      this.groupId,
      this.topic,
    ).init();
  }

  async init(): Promise<this> {
    const { client, transactionalId } = this;
    await until(`a producer id for ${transactionalId}`, async () => {
      await client.send(FindCoordinator, 2, { key: transactionalId, keyType: 1 });
      const response = await client.send(InitProducerId, 2, { transactionalId, transactionTimeoutMs: 60_000 });
      this.producer = { producerId: response.producerId, producerEpoch: response.producerEpoch };
      return response.errorCode === 0;
    });
    return this;
  }

  /** Adds the group to the transaction, as soon as the previous transaction is complete. */
  async addGroup(): Promise<void> {
    const { transactionalId, groupId } = this;
    await until('the group is in the transaction', async () => {
      const response = await this.client.send(AddOffsetsToTxn, 3, { transactionalId, ...this.producer, groupId });
      return response.errorCode === 0;
    });
  }

  async commit(label: string, version: number, offset: number, fields: Partial<TxnOffsetCommitRequest> = {}) {
    const { transactionalId, groupId } = this;
    const request = { transactionalId, groupId, ...this.producer, topics: [offsetsOf(this.topic, offset)], ...fields };
    await this.conversation.send(this.client, label, TxnOffsetCommit, version, request, ANY_ORDER);
  }

  /** Ends the transaction. Version 5 gives the producer a new epoch. */
  async end(committed: boolean, version = 3): Promise<void> {
    const { transactionalId } = this;
    const response = await this.client.send(EndTxn, version, { transactionalId, ...this.producer, committed });
    this.conversation.record('end', errorName(response.errorCode));
    if (version >= 5) this.producer = { producerId: response.producerId, producerEpoch: response.producerEpoch };
  }

  /** Ends the transaction, and waits until its marker has been applied. */
  async complete(committed: boolean): Promise<void> {
    await this.end(committed);
    await this.addGroup();
  }

  async fetch(label: string): Promise<void> {
    for (const topics of [[{ name: this.topic, partitionIndexes: [0, 1] }], null]) {
      for (const requireStable of [true, false]) {
        const request = { groups: [{ groupId: this.groupId, topics }], requireStable };
        await this.conversation.send(this.client, `${label}, ${requireStable}`, OffsetFetch, 8, request, ANY_ORDER);
      }
    }
  }

  async waitUntilStable(): Promise<void> {
    const request = {
      groupId: this.groupId,
      topics: [{ name: this.topic, partitionIndexes: [0] }],
      requireStable: true,
    };
    await until('the offset is stable', async () => {
      const { topics } = await this.client.send(OffsetFetch, 7, request);
      return topics[0]?.partitions[0]?.errorCode === 0;
    });
  }

  async commitPlainly(offset: number): Promise<void> {
    const request = { groupId: this.groupId, memberId: '', topics: [offsetsOf(this.topic, offset)] };
    await this.conversation.send(this.client, 'plain commit', OffsetCommit, 8, request);
  }
}

const ERRORS = scenarios('txn offset commit', {
  'without AddOffsetsToTxn': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'not-added');
    for (const version of [0, 3, 4]) await producer.commit('not added', version, 1);
    await producer.fetch('nothing');
  },
  'a wrong producer': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'wrong-producer');
    const fenced = producer.producer;
    await producer.init();
    await producer.addGroup();
    for (const version of [0, 3, 4, 5]) {
      await producer.commit('old epoch', version, 1, fenced);
      await producer.commit('future epoch', version, 1, { producerEpoch: 9 });
      await producer.commit('other id', version, 1, { producerId: fenced.producerId + 5_000n });
      await producer.commit('unknown transactional id', version, 1, { transactionalId: conversation.name('nobody') });
    }
    await producer.fetch('nothing');
  },
  'invalid groups, partitions and metadata': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'invalid');
    const { topic } = producer;
    await producer.addGroup();
    await producer.commit('no topics', 3, 1, { topics: [] });
    await producer.commit('empty group id', 3, 1, { groupId: '' });
    await producer.commit('unknown group with a generation', 3, 1, { generationId: 1, memberId: 'm' });
    await producer.commit('unknown partition', 3, 1, { topics: [offsetsOf(topic, 1, 7)] });
    await producer.commit('large metadata', 3, 1, { topics: [offsetsOf(topic, 1, 0, 'x'.repeat(5_000))] });
    await producer.commit('partly', 3, 1, { topics: [offsetsOf(NO_TOPIC.name, 1), offsetsOf(topic, 2, 1, null)] });
    await producer.complete(true);
    await producer.fetch('one offset');
  },
  'members of a classic group': async (conversation) => {
    const member = await Member.alone(conversation, 'txn-offsets-members', { instanceId: 'i' });
    const producer = await OffsetProducer.start(conversation, 'members', member.groupId);
    const { memberId, generationId } = member;
    await producer.addGroup();
    await producer.commit('unknown member', 3, 1, { generationId, memberId: 'nobody' });
    await producer.commit('wrong generation', 3, 1, { generationId: generationId + 1, memberId });
    await producer.commit('no generation', 3, 1, { memberId });
    await producer.commit('fenced instance', 3, 1, { generationId, memberId: 'nobody', groupInstanceId: 'i' });
    await producer.commit('unknown instance', 3, 1, { generationId, memberId, groupInstanceId: 'j' });
    await producer.commit('no member', 3, 1);
    await producer.commit('member', 3, 2, { generationId, memberId, groupInstanceId: 'i' });
    await member.join();
    await producer.commit('before SyncGroup', 3, 3, { generationId: member.generationId, memberId });
    await producer.complete(true);
    await producer.fetch('committed');
  },
  'members of a consumer group': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'consumers');
    const memberId = 'consumer';
    const { memberEpoch } = await producer.client.send(ConsumerGroupHeartbeat, 1, {
      groupId: producer.groupId,
      memberId,
      memberEpoch: 0,
      rebalanceTimeoutMs: 30_000,
      subscribedTopicNames: [producer.topic],
      topicPartitions: [],
    });
    await producer.addGroup();
    await producer.commit('unknown member', 3, 1, { generationId: memberEpoch, memberId: 'nobody' });
    await producer.commit('future epoch', 3, 1, { generationId: memberEpoch + 5, memberId });
    await producer.commit('no epoch', 3, 1, { memberId });
    await producer.commit('no member', 3, 1);
    await producer.commit('member', 3, 2, { generationId: memberEpoch, memberId });
    await producer.fetch('pending');
    await producer.complete(true);
    await producer.fetch('committed');
  },
  'after the end of the transaction': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'late');
    await producer.commit('in time', 5, 1);
    const ended = producer.producer;
    await producer.end(false, 5);
    await producer.waitUntilStable();
    await producer.commit('late', 5, 2, ended);
    await producer.fetch('nothing');
  },
});

const PENDING = scenarios('pending offsets', {
  'an abort keeps the committed offset': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'abort');
    await producer.commitPlainly(1);
    await producer.addGroup();
    await producer.commit('commit', 3, 2);
    await producer.fetch('pending');
    await producer.complete(false);
    await producer.fetch('aborted');
  },
  'the last record wins, not the last marker': async (conversation) => {
    const first = await OffsetProducer.start(conversation, 'order');
    const second = await first.other();
    for (const producer of [first, second]) await producer.addGroup();
    await first.commit('first', 3, 1);
    await second.commit('second', 3, 2);
    await second.complete(true);
    await first.fetch('the first is open');
    await first.complete(true);
    await first.fetch('both are committed');
    await first.commit('before a plain commit', 3, 3);
    await first.commitPlainly(4);
    await first.fetch('superseded');
    await first.complete(true);
    await first.fetch('the plain commit');
  },
  'OffsetDelete and DeleteGroups delete them': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'delete');
    const { client, groupId, topic } = producer;
    await producer.addGroup();
    await producer.commit('first', 3, 1);
    await producer.commit('second', 3, 1, { topics: [offsetsOf(topic, 2, 1)] });
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0 }] }];
    await conversation.send(client, 'delete one', OffsetDelete, 0, { groupId, topics });
    await producer.fetch('one is pending');
    await conversation.send(client, 'delete all', DeleteGroups, 2, { groupsNames: [groupId] });
    await producer.fetch('none is pending');
    await producer.complete(true);
    await producer.fetch('none is committed');
  },
  'deleting the topic deletes them': async (conversation) => {
    const producer = await OffsetProducer.start(conversation, 'delete-topic');
    await producer.addGroup();
    await producer.commit('commit', 3, 1);
    await producer.client.send(DeleteTopics, 4, { topicNames: [producer.topic], timeoutMs: 10_000 });
    await producer.waitUntilStable();
    await producer.complete(true);
    await producer.fetch('none is committed');
  },
});

export const TRANSACTIONAL_OFFSETS: readonly Scenario[] = [
  ...ERRORS,
  ...everyVersion('txn offset commit', TxnOffsetCommit, [0, 5], 'commits', async (conversation, version) => {
    const producer = await OffsetProducer.start(conversation, `v${version}`);
    if (version < 5) await producer.addGroup();
    await producer.commit('commit', version, 5);
    await producer.fetch('pending');
    await producer.end(true, version);
    await producer.waitUntilStable();
    await producer.fetch('committed');
  }),
  ...PENDING,
];
