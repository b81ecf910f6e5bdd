import { DeleteRecords, ListOffsets, OffsetForLeaderEpoch } from '@trunkline/kafka-protocol';
import { BASE_TIMESTAMP_MS, batch, fill } from '../batches.js';
import type { Conversation } from '../conversation.js';
import { type Scenario, intentionalDifference, everyVersion, scenarios } from '../scenario.js';
import { NO_TOPIC, type Topic, createGroup, createTopic } from '../topics.js';

type Client = Awaited<ReturnType<Conversation['connect']>>;

async function filled(conversation: Conversation, client: Client, base: string): Promise<Topic> {
  const topic = await createTopic(conversation, client, base);
  const at = (...plus: number[]) => plus.map((ms) => ({ value: null, timestampMs: BASE_TIMESTAMP_MS + ms }));
  await fill(client, topic, [
    batch(at(0, 10, 20)),
    batch(at(100, 50, 200, 150), { compression: 'lz4' }),
    batch(at(120, 130), { compression: 'gzip' }),
  ]);
  return topic;
}

function listBody({ name }: Topic, timestamps: readonly number[], currentLeaderEpoch = -1, partitionIndex = 0) {
  const partitions = timestamps.map((at) => ({ partitionIndex, currentLeaderEpoch, timestamp: BigInt(at) }));
  return { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions }], timeoutMs: 1000 };
}

const SPECIAL = [-1, -2, -3, -4, -5, -6, -7];

const LIST = scenarios('list offsets', {
  'by timestamp, inside batches': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'by-time');
    for (const plus of [-1000, 0, 1, 10, 15, 21, 50, 60, 100, 101, 120, 149, 150, 151, 200, 201, 9999]) {
      await conversation.send(client, `${plus} ms`, ListOffsets, 7, listBody(topic, [BASE_TIMESTAMP_MS + plus]));
    }
    await conversation.send(client, 'time 0', ListOffsets, 7, listBody(topic, [0]));
  },
  'an empty log': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'list-empty');
    for (const at of [...SPECIAL, 0, BASE_TIMESTAMP_MS])
      await conversation.send(client, `${at}`, ListOffsets, 11, listBody(topic, [at]));
  },
  'the largest timestamp with LogAppendTime': async (conversation) => {
    const client = await conversation.connect();
    const configs = { 'message.timestamp.type': 'LogAppendTime' };
    const topic = await createTopic(conversation, client, 'list-append-time', { configs });
    await fill(client, topic, [batch(['a', 'b', 'c'])]);
    await conversation.send(client, 'largest', ListOffsets, 8, listBody(topic, [-3]), { differs: ['timestamp'] });
    await conversation.send(client, 'the first', ListOffsets, 8, listBody(topic, [BASE_TIMESTAMP_MS]), {
      differs: ['timestamp'],
    });
  },
  'after records were deleted': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-deleted');
    await client.send(DeleteRecords, 2, deleteBody(topic, [5]));
    for (const at of [-1, -2, -3, -4, BASE_TIMESTAMP_MS, BASE_TIMESTAMP_MS + 121]) {
      await conversation.send(client, `${at - BASE_TIMESTAMP_MS}`, ListOffsets, 8, listBody(topic, [at]));
    }
  },
  'a duplicate partition': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-twice');
    await conversation.send(client, 'twice', ListOffsets, 5, listBody(topic, [-1, -2]));
    const [request] = listBody(topic, [-1]).topics;
    const body = { ...listBody(topic, []), topics: [request!, request!] };
    await conversation.send(client, 'duplicate topic', ListOffsets, 5, body);
  },
  'unknown topics and partitions': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-unknown');
    for (const version of [1, 4, 11]) {
      await conversation.send(client, 'unknown topic', ListOffsets, version, listBody(NO_TOPIC, [-1]));
      await conversation.send(client, 'unknown partition', ListOffsets, version, listBody(topic, [-2], -1, 9));
    }
    await conversation.send(client, 'nothing', ListOffsets, 5, { ...listBody(topic, []), topics: [] });
    await conversation.send(client, 'no partitions', ListOffsets, 5, listBody(topic, []));
    await conversation.send(client, 'invalid characters', ListOffsets, 5, listBody({ ...NO_TOPIC, name: 'a b' }, [-1]));
  },
  'leader epochs': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-epochs');
    for (const epoch of [0, 1, -1, -2]) {
      await conversation.send(client, `epoch ${epoch}`, ListOffsets, 5, listBody(topic, [-1], epoch));
      await conversation.send(
        client,
        `epoch ${epoch}, by time`,
        ListOffsets,
        5,
        listBody(topic, [BASE_TIMESTAMP_MS], epoch),
      );
    }
  },
  'read_committed without transactions': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-committed');
    for (const at of [-1, -2, -3, BASE_TIMESTAMP_MS + 60]) {
      await conversation.send(client, `${at}`, ListOffsets, 8, { ...listBody(topic, [at]), isolationLevel: 1 });
    }
  },
  'with a replica id and the debugging id': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-replica');
    for (const replicaId of [1, 7, -2]) {
      await conversation.send(client, `replica ${replicaId}`, ListOffsets, 5, { ...listBody(topic, [-1]), replicaId });
    }
  },
});

const NO_TIMESTAMPS = scenarios('list offsets', {
  'records without timestamps': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'list-timeless');
    await fill(client, topic, [batch([{ value: null }, { value: null }])]);
    for (const at of [-1, -3, 0, 5]) await conversation.send(client, `${at}`, ListOffsets, 8, listBody(topic, [at]));
  },
});

const ISOLATION = scenarios('list offsets', {
  'an undefined isolation level': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'list-level');
    await conversation.send(client, 'level 7', ListOffsets, 8, { ...listBody(topic, [-1]), isolationLevel: 7 });
  },
});

function deleteBody({ name }: Topic, offsets: readonly number[], partitionIndex = 0) {
  const partitions = offsets.map((offset) => ({ partitionIndex, offset: BigInt(offset) }));
  return { topics: [{ name, partitions }], timeoutMs: 10_000 };
}

const DELETE = scenarios('delete records', {
  'below, at and beyond the log bounds': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'delete');
    for (const offset of [4, 2, 4, 0, 100, 10, -2, 9, 9, -1]) {
      await conversation.send(client, `to ${offset}`, DeleteRecords, 2, deleteBody(topic, [offset]));
    }
  },
  '-1 is the high watermark': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'delete-all');
    await conversation.send(client, 'all', DeleteRecords, 1, deleteBody(topic, [-1]));
    await conversation.send(client, 'then', ListOffsets, 5, listBody(topic, [-2]));
    await fill(client, topic, [batch(['a'])]);
    await conversation.send(client, 'the new log end', ListOffsets, 5, listBody(topic, [-1]));
  },
  'unknown topics and partitions': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'delete-unknown');
    await conversation.send(client, 'unknown topic', DeleteRecords, 2, deleteBody(NO_TOPIC, [0]));
    await conversation.send(client, 'unknown partition', DeleteRecords, 2, deleteBody(topic, [0], 9));
    await conversation.send(client, 'nothing', DeleteRecords, 2, { topics: [], timeoutMs: 1000 });
    await conversation.send(client, 'no partitions', DeleteRecords, 2, deleteBody(topic, []));
  },
  'a compacted topic': async (conversation) => {
    const client = await conversation.connect();
    const compact = await createTopic(conversation, client, 'delete-compact', {
      configs: { 'cleanup.policy': 'compact' },
    });
    await conversation.send(client, 'compact', DeleteRecords, 2, deleteBody(compact, [0]));
    const configs = { 'cleanup.policy': 'compact,delete' };
    const both = await createTopic(conversation, client, 'delete-both', { configs });
    await conversation.send(client, 'compact and delete', DeleteRecords, 2, deleteBody(both, [0]));
  },
  'the offsets topic': async (conversation) => {
    const body = deleteBody({ ...NO_TOPIC, name: '__consumer_offsets' }, [0]);
    const client = await conversation.connect();
    await createGroup(conversation, client, 'delete-internal');
    await conversation.send(client, 'internal', DeleteRecords, 2, body);
  },
});

function epochBody({ name }: Topic, epochs: readonly number[], currentLeaderEpoch = -1, partition = 0) {
  const partitions = epochs.map((leaderEpoch) => ({ partition, currentLeaderEpoch, leaderEpoch }));
  return { replicaId: -1, topics: [{ topic: name, partitions }] };
}

const EPOCHS = scenarios('epochs', {
  'current, future and past': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'for-epoch');
    for (const epoch of [0, 1, 50, -1]) {
      await conversation.send(client, `epoch ${epoch}`, OffsetForLeaderEpoch, 4, epochBody(topic, [epoch]));
    }
    for (const current of [0, 1, -1, -2]) {
      await conversation.send(client, `current ${current}`, OffsetForLeaderEpoch, 3, epochBody(topic, [0], current));
    }
  },
  'an empty log': async (conversation) => {
    const client = await conversation.connect();
    const topic = await createTopic(conversation, client, 'epoch-empty');
    for (const epoch of [0, 1]) {
      await conversation.send(client, `epoch ${epoch}`, OffsetForLeaderEpoch, 4, epochBody(topic, [epoch]));
    }
  },
  'unknown topics and partitions': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'epoch-unknown');
    await conversation.send(client, 'unknown topic', OffsetForLeaderEpoch, 4, epochBody(NO_TOPIC, [0]));
    await conversation.send(client, 'unknown partition', OffsetForLeaderEpoch, 4, epochBody(topic, [0], -1, 9));
    await conversation.send(client, 'nothing', OffsetForLeaderEpoch, 4, { replicaId: -1, topics: [] });
    await conversation.send(client, 'as a replica', OffsetForLeaderEpoch, 3, {
      ...epochBody(topic, [0]),
      replicaId: 7,
    });
  },
});

const BELOW_ZERO = scenarios('epochs', {
  'an epoch below -1': async (conversation) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, 'epoch-negative');
    await conversation.send(client, 'epoch -2', OffsetForLeaderEpoch, 4, epochBody(topic, [-2]));
  },
});

export const OFFSETS: readonly Scenario[] = [
  ...everyVersion(
    'list offsets',
    ListOffsets,
    [1, 11],
    'earliest, latest and by timestamp',
    async (conversation, version) => {
      const client = await conversation.connect();
      const topic = await filled(conversation, client, `list-v${version}`);
      for (const at of [...SPECIAL, BASE_TIMESTAMP_MS + 60]) {
        await conversation.send(client, `${at}`, ListOffsets, version, listBody(topic, [at]));
      }
    },
  ),
  ...LIST,
  ...NO_TIMESTAMPS.map((scenario) =>
    intentionalDifference(
      scenario,
      'without timestamps our broker returns -1, -1 for the largest; Apache Kafka returns the first offset with timestamp -1',
    ),
  ),
  ...ISOLATION.map((scenario) =>
    intentionalDifference(scenario, 'Apache Kafka fails with UNKNOWN_SERVER_ERROR; our broker returns INVALID_REQUEST'),
  ),
  ...everyVersion(
    'delete records',
    DeleteRecords,
    [0, 2],
    'advances the log start offset',
    async (conversation, version) => {
      const client = await conversation.connect();
      const topic = await filled(conversation, client, `delete-v${version}`);
      await conversation.send(client, 'two', DeleteRecords, version, deleteBody(topic, [2]));
      await conversation.send(client, 'start', ListOffsets, 5, listBody(topic, [-2]));
    },
  ),
  ...DELETE,
  ...everyVersion('epochs', OffsetForLeaderEpoch, [2, 4], 'returns the end offset', async (conversation, version) => {
    const client = await conversation.connect();
    const topic = await filled(conversation, client, `epoch-v${version}`);
    await conversation.send(client, 'current', OffsetForLeaderEpoch, version, epochBody(topic, [0]));
  }),
  ...EPOCHS,
  ...BELOW_ZERO.map((scenario) =>
    intentionalDifference(
      scenario,
      'epochs are never negative; Apache Kafka treats -2 as an epoch before the first and echoes it',
    ),
  ),
];
