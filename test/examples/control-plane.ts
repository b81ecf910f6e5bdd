// The examples in the READMEs of libs/kernel, libs/broker-raft, libs/broker-metadata and libs/broker-coordinator.
import {
  DEFAULT_GROUP_CONFIG,
  DEFAULT_SHARD_RUNTIME_CONFIG,
  GroupShard,
  ShardRuntime,
  groupRecordCodec,
  type ShardLog,
} from '@trunkline/broker-coordinator';
import { ExponentialBackoff, sleep, type Clock, type Logger } from '@trunkline/kernel';
import { MetadataManager, type MetadataManagerOptions, type NewTopic } from '@trunkline/broker-metadata';
import { RaftHost, type RaftHostOptions } from '@trunkline/broker-raft';

export async function kernelExample(clock: Clock, tryConnect: () => Promise<boolean>, signal: AbortSignal) {
  const backoff = new ExponentialBackoff({ initialMs: 20, maxMs: 1_000 });
  while (!signal.aborted && !(await tryConnect())) await sleep(clock, backoff.next(), signal);
}

export async function raftExample(options: RaftHostOptions, batch: Uint8Array) {
  const { config, storage, transport, listener, clock, logger } = options;
  const host = await RaftHost.open({ config, storage, transport, listener, clock, logger });

  // Later, once the listener has seen a role with isReady: resolves when the batch is committed.
  await host.propose(host.status().epoch, 1, batch);
}

export async function metadataExample({ log, clusterId, random, statics }: MetadataManagerOptions, topic: NewTopic) {
  const metadata = await MetadataManager.open({ log, clusterId, random, statics });
  await metadata.submit((controller) => controller.createTopics([topic]));
  const leader = metadata.image.topics.byName(topic.name)?.partitions[0]?.leader;
  return leader;
}

export async function coordinatorExample(log: ShardLog, clock: Clock, logger: Logger) {
  const runtime = new ShardRuntime({
    name: '__consumer_offsets-7',
    config: DEFAULT_SHARD_RUNTIME_CONFIG,
    codec: groupRecordCodec,
    create: () => new GroupShard(DEFAULT_GROUP_CONFIG),
    log,
    clock,
    logger,
  });
  await runtime.load();
  const committed = runtime.machine.offset('billing', 'orders', 0);
  return committed;
}
