import {
  DeleteGroups,
  DescribeGroups,
  ListGroups,
  OffsetCommit,
  OffsetDelete,
  OffsetFetch,
} from '@trunkline/kafka-protocol';
import type { RawClient } from '@trunkline/test-support';
import type { Conversation } from '../conversation.js';
import { Member, assignment, subscription } from '../group-member.js';
import { type Scenario, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, createGroup, createTopic } from '../topics.js';

interface Setup {
  readonly client: RawClient;
  readonly topic: Topic;
  readonly groupId: string;
}

async function setUp(conversation: Conversation, base: string): Promise<Setup> {
  const client = await conversation.connect();
  const topic = await createTopic(conversation, client, base, { partitions: 3 });
  return { client, topic, groupId: await createGroup(conversation, client, base) };
}

interface CommitOptions {
  readonly offset?: number;
  readonly partition?: number;
  readonly metadata?: string | null;
  readonly leaderEpoch?: number;
  readonly generationId?: number;
  readonly memberId?: string;
  readonly instanceId?: string;
}

const commitBody = (groupId: string, { name, id }: Topic, options: CommitOptions = {}) => ({
  groupId,
  generationIdOrMemberEpoch: options.generationId ?? -1,
  memberId: options.memberId ?? '',
  groupInstanceId: options.instanceId ?? null,
  topics: [
    {
      name,
      topicId: id,
      partitions: [
        {
          partitionIndex: options.partition ?? 0,
          committedOffset: BigInt(options.offset ?? 5),
          committedLeaderEpoch: options.leaderEpoch ?? -1,
          committedMetadata: options.metadata === undefined ? 'note' : options.metadata,
        },
      ],
    },
  ],
});

const fetchBody = (version: number, groupId: string, topics: readonly Topic[] | null, partitions = [0, 1]) => {
  const request = topics?.map(({ name, id }) => ({ name, topicId: id, partitionIndexes: partitions })) ?? null;
  return version < 8 ? { groupId, topics: request } : { groups: [{ groupId, topics: request }] };
};

/** Apache Kafka keeps topics and partitions in hash maps, so their order is arbitrary. */
const ANY_ORDER = { unordered: ['topics', 'partitions'] };

const COMMIT = scenarios('offset commit', {
  'offsets, metadata and epochs are read back': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'commit');
    await conversation.send(
      client,
      'all',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { leaderEpoch: 3, metadata: 'ä' }),
    );
    await conversation.send(
      client,
      'null',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { partition: 1, metadata: null }),
    );
    await conversation.send(client, '-1', OffsetCommit, 8, commitBody(groupId, topic, { partition: 2, offset: -1 }));
    await conversation.send(client, 'read', OffsetFetch, 8, fetchBody(8, groupId, [topic], [0, 1, 2]));
    await conversation.send(client, 'lower', OffsetCommit, 8, commitBody(groupId, topic, { offset: 1 }));
    await conversation.send(client, 'read', OffsetFetch, 5, fetchBody(5, groupId, [topic], [0]));
  },
  'metadata that is too large': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'commit-large');
    await conversation.send(
      client,
      '4096',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { metadata: 'x'.repeat(4096) }),
    );
    await conversation.send(
      client,
      '4097',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { metadata: 'x'.repeat(4097) }),
    );
    await conversation.send(
      client,
      '2049 x 2',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { metadata: 'ä'.repeat(2049) }),
    );
    await conversation.send(client, 'read', OffsetFetch, 7, fetchBody(7, groupId, [topic]));
  },
  'unknown topics, partitions and ids': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'commit-unknown');
    await conversation.send(client, 'topic', OffsetCommit, 8, commitBody(groupId, NO_TOPIC));
    await conversation.send(client, 'partition', OffsetCommit, 8, commitBody(groupId, topic, { partition: 9 }));
    await conversation.send(client, 'id', OffsetCommit, 10, commitBody(groupId, NO_TOPIC));
    const both = [...commitBody(groupId, NO_TOPIC).topics, ...commitBody(groupId, topic).topics];
    const { topics } = await client.send(OffsetCommit, 8, { ...commitBody(groupId, topic), topics: both });
    const codes = topics.map(({ name, partitions }) => [name, partitions[0]?.errorCode]);
    conversation.record('one of two', { topics: codes }, ANY_ORDER);
  },
  'an empty group id and no topics': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'commit-empty');
    await conversation.send(client, 'empty', OffsetCommit, 8, commitBody('', topic));
    await conversation.send(client, 'no topics', OffsetCommit, 8, { ...commitBody(groupId, topic), topics: [] });
  },
  'unknown members': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'commit-none');
    for (const options of [{ memberId: 'm' }, { generationId: 1 }, { memberId: 'm', generationId: 3 }]) {
      for (const version of [2, 8, 9]) {
        await conversation.send(
          client,
          JSON.stringify(options),
          OffsetCommit,
          version,
          commitBody(groupId, topic, options),
        );
      }
    }
    await conversation.send(client, 'static', OffsetCommit, 8, commitBody(groupId, topic, { instanceId: 'i' }));
  },
  'in a group with members': async (conversation) => {
    const first = await Member.alone(conversation, 'commit-member');
    const { client, groupId, memberId, generationId } = first;
    const topic = await createTopic(conversation, client, 'commit-member');
    const variants: CommitOptions[] = [
      { memberId, generationId },
      { memberId, generationId: generationId + 1 },
      { memberId, generationId: generationId - 1 },
      { memberId: 'nobody', generationId },
      { memberId: '', generationId: -1 },
      { memberId, generationId: -1 },
      { memberId, generationId, instanceId: 'i' },
    ];
    for (const [index, options] of variants.entries()) {
      await conversation.send(client, `commit ${index}`, OffsetCommit, 8, commitBody(groupId, topic, options));
    }
    await first.join();
    await conversation.send(
      client,
      'completing',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { memberId, generationId: 2 }),
    );
    await first.sync();
    await first.leave();
    await conversation.send(
      client,
      'when empty',
      OffsetCommit,
      8,
      commitBody(groupId, topic, { memberId, generationId: 2 }),
    );
    await conversation.send(client, 'without a member', OffsetCommit, 8, commitBody(groupId, topic));
  },
  'by a fenced static member': async (conversation) => {
    const old = await Member.alone(conversation, 'commit-fenced', { instanceId: 'i1' });
    const { client, groupId, memberId, generationId } = old;
    const topic = await createTopic(conversation, client, 'commit-fenced');
    await (await Member.of(conversation, groupId, 'newcomer', 'i1')).joinOnce();
    const options = { memberId, generationId, instanceId: 'i1' };
    await conversation.send(client, 'fenced', OffsetCommit, 8, commitBody(groupId, topic, options));
  },
});

const FETCH = scenarios('offset fetch', {
  'an unknown group': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'read-unknown');
    for (const version of [1, 5, 9]) {
      await conversation.send(client, 'named', OffsetFetch, version, fetchBody(version, groupId, [topic]));
    }
    await conversation.send(client, 'all', OffsetFetch, 5, fetchBody(5, groupId, null));
    await conversation.send(client, 'none', OffsetFetch, 5, fetchBody(5, groupId, []));
    await conversation.send(client, 'unknown topic', OffsetFetch, 5, fetchBody(5, groupId, [NO_TOPIC]));
    await conversation.send(client, 'unknown id', OffsetFetch, 10, fetchBody(10, groupId, [NO_TOPIC]));
    await conversation.send(client, 'empty id', OffsetFetch, 5, fetchBody(5, '', [topic]));
    await conversation.send(client, 'empty id', OffsetFetch, 9, fetchBody(9, '', [topic]));
  },
  'all offsets': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'read-all');
    await conversation.send(client, 'one', OffsetCommit, 8, commitBody(groupId, topic));
    await conversation.send(client, 'two', OffsetCommit, 8, commitBody(groupId, topic, { partition: 2, offset: 9 }));
    for (const version of [2, 7, 8, 10]) {
      await conversation.send(client, 'all', OffsetFetch, version, fetchBody(version, groupId, null), ANY_ORDER);
      const stable = { ...fetchBody(version, groupId, null), requireStable: version >= 7 };
      await conversation.send(client, 'stable', OffsetFetch, version, stable, ANY_ORDER);
    }
    await conversation.send(client, 'duplicate partition', OffsetFetch, 8, fetchBody(8, groupId, [topic], [0, 0]));
  },
  'several groups': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'read-several');
    await conversation.send(client, 'one', OffsetCommit, 8, commitBody(groupId, topic));
    const topics = [{ name: topic.name, topicId: topic.id, partitionIndexes: [0] }];
    for (const version of [8, 9, 10]) {
      const groups = [
        { groupId, topics },
        { groupId: conversation.name('nobody'), topics: null },
        { groupId, topics: [] },
      ];
      await conversation.send(client, 'three', OffsetFetch, version, { groups });
    }
    await conversation.send(client, 'none', OffsetFetch, 8, { groups: [] });
  },
  'with a member of a classic group': async (conversation) => {
    const first = await Member.alone(conversation, 'read-member');
    const { client, groupId, memberId } = first;
    for (const memberEpoch of [1, 7]) {
      const groups = [{ groupId, memberId, memberEpoch, topics: null }];
      await conversation.send(client, `epoch ${memberEpoch}`, OffsetFetch, 9, { groups });
    }
    await conversation.send(client, 'nobody', OffsetFetch, 9, {
      groups: [{ groupId, memberId: 'nobody', memberEpoch: 1, topics: null }],
    });
  },
});

const ADMIN = scenarios('groups', {
  'describe: unknown, empty and duplicate groups': async (conversation) => {
    const { client, groupId } = await setUp(conversation, 'describe-unknown');
    for (const version of [0, 5, 6]) {
      await conversation.send(client, 'unknown', DescribeGroups, version, { groups: [groupId, groupId] });
      await conversation.send(client, 'empty', DescribeGroups, version, { groups: [''] });
      await conversation.send(client, 'none', DescribeGroups, version, { groups: [] });
    }
  },
  'describe: in each state': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'describe-states');
    const describe = (label: string) => conversation.send(client, label, DescribeGroups, 5, { groups: [groupId] });
    await conversation.send(client, 'commit', OffsetCommit, 8, commitBody(groupId, topic));
    await describe('only offsets');
    const member = await Member.of(conversation, groupId, 'first', 'i1');
    await member.join();
    await describe('completing');
    await member.sync([[member.memberId, assignment('t', 0)]]);
    await describe('stable');
    await member.leave();
    await describe('after the static member left');
  },
  'list: by states and types': async (conversation) => {
    const member = await Member.alone(conversation, 'list-states');
    const list = async (label: string, statesFilter: string[], typesFilter: string[] = []) => {
      const { groups, errorCode } = await member.client.send(ListGroups, 5, { statesFilter, typesFilter });
      conversation.record(label, { errorCode, groups: groups.filter(({ groupId }) => groupId === member.groupId) });
    };
    await list('all', []);
    for (const state of ['Stable', 'STABLE', 'stable', 'Empty', 'NoSuchState', '']) await list(state, [state]);
    await list('two states', ['Empty', 'Stable']);
    for (const type of ['classic', 'Classic', 'CLASSIC', 'consumer', 'share', 'nonsense']) await list(type, [], [type]);
  },
  'delete: unknown, with members, empty': async (conversation) => {
    const member = await Member.alone(conversation, 'delete-members');
    const { client, groupId } = member;
    const unknown = conversation.name('delete-unknown');
    const request = { groupsNames: [unknown, groupId, ''] };
    const sorted = async (label: string) => {
      const { results } = await client.send(DeleteGroups, 2, request);
      conversation.record(
        label,
        results.toSorted((left, right) => (left.groupId < right.groupId ? -1 : 1)),
      );
    };
    await sorted('with members');
    await member.leave();
    await sorted('empty');
    await sorted('gone');
    await conversation.send(client, 'none', DeleteGroups, 2, { groupsNames: [] });
    await conversation.send(client, 'twice', DeleteGroups, 2, { groupsNames: [unknown, unknown] });
  },
  'delete: removes the offsets too': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'delete-offsets');
    await conversation.send(client, 'commit', OffsetCommit, 8, commitBody(groupId, topic));
    await conversation.send(client, 'delete', DeleteGroups, 2, { groupsNames: [groupId] });
    await conversation.send(client, 'read', OffsetFetch, 5, fetchBody(5, groupId, null), ANY_ORDER);
  },
  'delete offsets: known, unknown, subscribed': async (conversation) => {
    const { client, topic, groupId } = await setUp(conversation, 'offset-delete');
    const other = await createTopic(conversation, client, 'offset-delete-other');
    const body = (...topics: readonly Topic[]) => ({
      groupId,
      topics: topics.map(({ name }) => ({ name, partitions: [{ partitionIndex: 0 }, { partitionIndex: 7 }] })),
    });
    await conversation.send(client, 'unknown group', OffsetDelete, 0, body(topic), ANY_ORDER);
    await conversation.send(client, 'commit', OffsetCommit, 8, commitBody(groupId, topic));
    await conversation.send(client, 'commit', OffsetCommit, 8, commitBody(groupId, other));
    const member = await Member.of(conversation, groupId, 'first');
    await member.join({ protocols: [['range', subscription(topic.name)]] });
    await member.sync();
    await conversation.send(client, 'subscribed', OffsetDelete, 0, body(topic), ANY_ORDER);
    await conversation.send(client, 'not subscribed', OffsetDelete, 0, body(other), ANY_ORDER);
    await conversation.send(client, 'unknown topic', OffsetDelete, 0, body(NO_TOPIC), ANY_ORDER);
    await member.leave();
    await conversation.send(client, 'empty', OffsetDelete, 0, body(topic), ANY_ORDER);
    await conversation.send(client, 'nothing', OffsetDelete, 0, body(), ANY_ORDER);
    await conversation.send(client, 'empty group id', OffsetDelete, 0, { ...body(topic), groupId: '' });
    await conversation.send(client, 'read', OffsetFetch, 5, fetchBody(5, groupId, null), ANY_ORDER);
  },
  'delete offsets: a group that is not a consumer group': async (conversation) => {
    const first = await Member.alone(conversation, 'offset-delete-connect', {
      protocolType: 'connect',
      protocols: [['sessioned', 'x']],
    });
    const topic = await createTopic(conversation, first.client, 'offset-delete-connect');
    const topics = [{ name: topic.name, partitions: [{ partitionIndex: 0 }] }];
    await conversation.send(first.client, 'connect', OffsetDelete, 0, { groupId: first.groupId, topics });
  },
});

export const GROUP_OFFSETS: readonly Scenario[] = [
  ...everyVersion('offset commit', OffsetCommit, [2, 10], 'commits', async (conversation, version) => {
    const { client, topic, groupId } = await setUp(conversation, `commit-v${version}`);
    await conversation.send(client, 'commit', OffsetCommit, version, commitBody(groupId, topic));
    await conversation.send(client, 'read', OffsetFetch, 5, fetchBody(5, groupId, [topic]));
    await conversation.send(
      client,
      'unknown member',
      OffsetCommit,
      version,
      commitBody(groupId, topic, { memberId: 'm', generationId: 1 }),
    );
  }),
  ...COMMIT,
  ...everyVersion('offset fetch', OffsetFetch, [1, 10], 'reads', async (conversation, version) => {
    const { client, topic, groupId } = await setUp(conversation, `read-v${version}`);
    await conversation.send(client, 'commit', OffsetCommit, 8, commitBody(groupId, topic, { leaderEpoch: 0 }));
    await conversation.send(client, 'read', OffsetFetch, version, fetchBody(version, groupId, [topic]));
  }),
  ...FETCH,
  ...everyVersion('groups', DescribeGroups, [0, 6], 'describes', async (conversation, version) => {
    const member = await Member.alone(conversation, `describe-v${version}`);
    const request = { groups: [member.groupId], includeAuthorizedOperations: version >= 3 };
    await conversation.send(member.client, 'describe', DescribeGroups, version, request);
  }),
  ...everyVersion('groups', ListGroups, [0, 5], 'lists', async (conversation, version) => {
    const member = await Member.alone(conversation, `list-v${version}`);
    const { groups, ...rest } = await member.client.send(ListGroups, version, {});
    conversation.record('list', { ...rest, groups: groups.filter(({ groupId }) => groupId === member.groupId) });
  }),
  ...everyVersion('groups', DeleteGroups, [0, 2], 'deletes', async (conversation, version) => {
    const { client, topic, groupId } = await setUp(conversation, `forget-v${version}`);
    await conversation.send(client, 'commit', OffsetCommit, 8, commitBody(groupId, topic));
    await conversation.send(client, 'delete', DeleteGroups, version, { groupsNames: [groupId] });
    await conversation.send(client, 'again', DeleteGroups, version, { groupsNames: [groupId] });
  }),
  ...ADMIN,
];
