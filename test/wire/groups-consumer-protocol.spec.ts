import { afterEach, describe, expect, it } from '@jest/globals';
import {
  ConsumerGroupHeartbeat,
  CreateTopics,
  DeleteGroups,
  DeleteTopics,
  type Encodable,
  IncrementalAlterConfigs,
  errorName,
} from '@trunkline/kafka-protocol';
import type { TestBroker } from '@trunkline/test-support';
import { InProcessMembers } from '../../libs/broker/src/groups/in-process-members.js';
import { IN_PROCESS_HOST } from '../../libs/broker/src/server/in-process-link.js';
import { startGroupBroker } from './groups-fixture.js';

type Fields = Partial<Encodable<(typeof ConsumerGroupHeartbeat)['request']>>;

describe('ConsumerGroupHeartbeat', () => {
  let broker: TestBroker;
  afterEach(() => broker.stop());

  async function heartbeat(memberEpoch: number, fields: Fields = {}) {
    const joining = memberEpoch === 0 && { rebalanceTimeoutMs: 1_000, subscribedTopicNames: [], topicPartitions: [] };
    const request = { groupId: 'g', memberId: 'a', memberEpoch, ...joining, ...fields };
    const response = await broker.send(ConsumerGroupHeartbeat, 1, request);
    const sizes = response.assignment?.topicPartitions.map(({ partitions }) => partitions.length);
    return { ...response, error: errorName(response.errorCode), sizes: sizes?.toSorted((a, b) => a - b) };
  }

  const create = (name: string, numPartitions: number) =>
    broker.send(CreateTopics, 4, {
      topics: [{ name, numPartitions, replicationFactor: 1, assignments: [], configs: [] }],
    });

  it('matches a regular expression against entire names, as topics come and go and across a restart', async () => {
    broker = await startGroupBroker();
    await create('orders-eu', 1);
    await create('old-orders-eu', 3);
    expect(await heartbeat(0, { subscribedTopicRegex: 'orders-.*' })).toMatchObject({ memberEpoch: 2, sizes: [1] });
    await create('orders-us', 2);
    expect(await heartbeat(2)).toMatchObject({ memberEpoch: 3, sizes: [1, 2] });
    await broker.restart();
    expect(await heartbeat(3)).toMatchObject({ memberEpoch: 3, sizes: undefined });
    await broker.send(DeleteTopics, 3, { topicNames: ['orders-eu'], timeoutMs: 0 });
    expect(await heartbeat(3)).toMatchObject({ memberEpoch: 3, sizes: [2] });
  });

  it('evaluates a pattern that would backtrack exponentially, and rejects oversized ones', async () => {
    broker = await startGroupBroker();
    await create(`${'a'.repeat(200)}b`, 1);
    expect(await heartbeat(0, { subscribedTopicRegex: '(a+)+' })).toMatchObject({ error: 'NONE', sizes: [] });
    const oversized = {
      'more than 4096 characters': 'a'.repeat(4_097),
      'repeat counts are too large': '.{1000}'.repeat(100),
      'too complex': '.{1000}'.repeat(6),
      'too many Unicode classes': '\\pL'.repeat(17),
    };
    for (const [reason, subscribedTopicRegex] of Object.entries(oversized)) {
      const { error, errorMessage } = await heartbeat(2, { subscribedTopicRegex });
      expect([error, errorMessage]).toEqual(['INVALID_REGULAR_EXPRESSION', expect.stringContaining(reason)]);
    }
  });

  it('uses the heartbeat interval of the group, or else that of the broker', async () => {
    broker = await startGroupBroker({ config: { 'group.consumer.heartbeat.interval.ms': '6000' } });
    const configs = [{ name: 'consumer.heartbeat.interval.ms', configOperation: 0, value: '7000' }];
    const resources = [{ resourceType: 32, resourceName: 'g', configs }];
    await broker.send(IncrementalAlterConfigs, 1, { resources, validateOnly: false });
    expect(await heartbeat(0)).toMatchObject({ heartbeatIntervalMs: 7_000 });
    expect(await heartbeat(0, { groupId: 'other' })).toMatchObject({ heartbeatIntervalMs: 6_000 });
  });

  it('rejects members beyond the memory for groups, keeps serving the others, and frees what leaves', async () => {
    broker = await startGroupBroker({ config: { 'trunkline.group.state.max.bytes': String(1 << 20) } });
    const subscribedTopicNames = Array.from({ length: 2_000 }, (_, at) => `topic-${at}`);
    const joined: string[] = [];
    let error = 'NONE';
    for (let at = 0; at < 20 && error === 'NONE'; at++) {
      ({ error } = await heartbeat(0, { memberId: `m${at}`, subscribedTopicNames }));
      if (error === 'NONE') joined.push(`m${at}`);
    }
    expect([error, joined.length > 2]).toEqual(['POLICY_VIOLATION', true]);
    expect(await heartbeat(2, { memberId: 'm0' })).toMatchObject({ error: 'NONE' });
    for (const memberId of joined) await heartbeat(-1, { memberId });
    await broker.send(DeleteGroups, 2, { groupsNames: ['g'] });
    expect(broker.broker.components.groups.memory).toMatchObject({ memberBytes: 0, storedBytes: 0 });
  });
});

it('presumes an in-process member with an id of its own dead only if it joined in an earlier run', () => {
  const members = new InProcessMembers('run');
  const clientHost = `/${IN_PROCESS_HOST}`;
  members.joined(clientHost, 'current');
  expect(['current', 'earlier'].map((memberId) => members.isDead({ clientHost, memberId }))).toEqual([false, true]);
});
