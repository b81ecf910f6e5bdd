// The systems that a day runs on. A server has an `address`, `close()`, and `nodes` that restart on the same data.
import { join } from 'node:path';
import { ElectLeaders, Metadata } from '@trunkline/kafka-protocol';
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { freePort } from '../../libs/test-support/dist/ports.js';
import { startProcess } from '../../libs/test-support/dist/process-fixture.js';
import { startRedis } from '../../libs/test-support/dist/redis-server.js';
import { ClusterClient } from '../bench/lib/cluster-wire.mjs';
import { startNats } from '../bench/lib/servers.mjs';
import { trunklineNodes } from '../bench/lib/three-nodes.mjs';
import { ALL_EXCEPTIONS, TOPIC_EXCEPTIONS, apacheKafka, besideApacheKafka } from './apache-kafka.mjs';
import { redisCluster, redisSentinel } from './replicated-redis.mjs';
import { TIMEOUT_MS, waitForNone } from './wait.mjs';

/** Limits that the disturbance `full` reaches within seconds, and the ordinary load never does. */
const BROKER_LIMIT = ['trunkline.job.store.max.bytes', '3000000'];
const REDIS_LIMIT = ['--maxmemory', '48mb'];
/** Replaying the default of 64 MB can make a restart outlast the delivery timeout of sends. */
const SHORT_REPLAY = ['--auto-aof-rewrite-min-size', '8mb'];
const PREFERRED_ELECTION = { electionType: 0, topicPartitions: null, timeoutMs: 5_000 };

async function oneBroker(program, directory) {
  const address = `127.0.0.1:${await freePort()}`;
  const args = [
    `--listeners=PLAINTEXT://${address}`,
    `--data-dir=${join(directory, 'broker')}`,
    '--set',
    BROKER_LIMIT.join('='),
  ];
  let broker;
  const node = {
    start: async () => (broker = await startProcess(program, ['start', ...args, '--set', 'http.listener=off'])),
    stop: () => broker.stop(),
    kill: () => broker.kill(),
  };
  await node.start();
  return { address: { brokers: [address] }, nodes: [node], close: node.kill };
}

async function threeBrokers(program) {
  const cluster = await trunklineNodes(Object.fromEntries([BROKER_LIMIT]), program);
  await cluster.start();
  const nodes = cluster.ids.map((id) => ({
    start: () => cluster.start([id]).then(() => waitUntilInSync(cluster)),
    stop: () => cluster.stop(id),
    kill: () => cluster.kill(id),
  }));
  return {
    address: { brokers: cluster.ids.map((id) => `127.0.0.1:${cluster.port(id)}`) },
    nodes,
    balance: () => balanceLeaders(cluster),
    close: () => cluster.close(),
  };
}

/** An operator restarts the next node only after the previous one has caught up. */
async function waitUntilInSync(cluster) {
  const client = new ClusterClient(cluster);
  const isInSync = ({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length;
  const accept = ({ brokers, topics }) =>
    (brokers.length === cluster.ids.length && topics.every(({ partitions }) => partitions.every(isInSync))) ||
    undefined;
  const body = { topics: null, allowAutoTopicCreation: false };
  try {
    await client.request(Metadata, 9, body, accept, { everyMs: 500, waitMs: TIMEOUT_MS });
  } finally {
    client.close();
  }
}

/** Otherwise the controller does this up to five minutes after a restart, during another disturbance. */
async function balanceLeaders(cluster) {
  const client = new ClusterClient(cluster);
  const isBalanced = ({ topics }) =>
    topics.every(({ partitions }) => partitions.every(({ leaderId, replicaNodes }) => leaderId === replicaNodes[0]));
  const listing = { topics: null, allowAutoTopicCreation: false };
  try {
    await waitForNone('the preferred leaders', async () => {
      await client.request(ElectLeaders, 2, PREFERRED_ELECTION, () => true);
      return (await client.request(Metadata, 9, listing, isBalanced)) ? [] : ['a partition has another leader'];
    });
  } finally {
    client.close();
  }
}

/** Like the broker, this Redis flushes each write before it responds. */
async function redisServer() {
  const server = await startRedis(...REDIS_LIMIT, ...SHORT_REPLAY);
  const stop = () => {
    server.cli('shutdown');
    return server.kill();
  };
  const node = { start: () => server.start(), stop, kill: () => server.kill() };
  return { address: { url: server.url }, nodes: [node], close: () => server.close() };
}

async function natsServer() {
  const port = await freePort();
  let server;
  const node = {
    start: async () => (server = await startNats([], port)),
    stop: () => server.stop(),
    kill: () => server.kill(),
  };
  await node.start();
  return { address: { servers: [`nats://127.0.0.1:${port}`] }, nodes: [node], close: node.kill };
}

/** `library` names a program in service/. A peer's day is counted, but not judged. */
export const SYSTEMS = {
  broker: { library: 'trunkline', startServer: oneBroker },
  cluster: { library: 'trunkline', startServer: threeBrokers },
  redis: { library: 'trunkline', startServer: redisServer },
  'redis-cluster': { library: 'trunkline', startServer: () => redisCluster(REDIS_LIMIT) },
  'redis-sentinel': { library: 'trunkline', startServer: () => redisSentinel(REDIS_LIMIT) },
  apache: { library: 'trunkline', startServer: apacheKafka, exceptions: ALL_EXCEPTIONS },
  combined: { library: 'trunkline', startServer: () => besideApacheKafka(redisServer), exceptions: TOPIC_EXCEPTIONS },
  bullmq: { library: 'bullmq', startServer: redisServer, isPeer: true },
  nats: { library: 'nats', startServer: natsServer, isPeer: true },
};
