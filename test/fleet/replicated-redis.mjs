// Redis with replicas. An operator fails a primary over before stopping it. A killed one is back before it is replaced.
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { startRedisSentinel } from '../../libs/test-support/dist/redis-sentinel.js';
import { startRedisCluster } from '../../libs/test-support/dist/redis-server.js';
import { waitForNone } from './wait.mjs';

const isPrimary = (server) => server.cli('role').startsWith('master');
const waitFor = (what, condition) => waitForNone(what, () => (condition() ? [] : ['not yet']));

function nodeOf(server, { failOver, rejoin }) {
  return {
    isPrimary: () => isPrimary(server),
    failOver,
    stop() {
      server.cli('shutdown');
      return server.kill();
    },
    kill: () => server.kill(),
    start: () => server.start().then(rejoin),
  };
}

/** A primary, a replica and three sentinels. */
export async function redisSentinel(settings) {
  const group = await startRedisSentinel({ sentinels: 3 }, ...settings);
  const knowsReplica = (sentinel) =>
    sentinel.cli('sentinel', 'replicas', group.address.name).includes('role-reported\nslave');
  async function failOver() {
    // A sentinel that has not yet seen the previous demotion takes the promoted replica for the old primary, and demotes it.
    await waitFor('every sentinel to know the replica', () => group.sentinels.every(knowsReplica));
    await group.failOver();
    await group.inSync();
  }
  const nodes = group.servers.map((server) =>
    nodeOf(server, {
      failOver,
      rejoin() {
        // These servers have no configuration file that could keep their role.
        if (server !== group.primary()) server.cli('replicaof', '127.0.0.1', String(group.primary().port));
        return group.inSync();
      },
    }),
  );
  return { address: { sentinel: group.address }, nodes, close: () => group.close() };
}

/** Three primaries with a replica each, and Redis's default node timeout. */
export async function redisCluster(settings) {
  const servers = await startRedisCluster(1, '--cluster-node-timeout', '15000', ...settings);
  const isServing = (server) =>
    /^master|\nconnected/.test(server.cli('role')) && server.cli('cluster', 'info').includes('cluster_state:ok');
  const rejoin = () => waitFor('the cluster to be in sync', () => servers.every(isServing));
  async function failOver(server) {
    const replica = servers.find((other) => other.cli('role').startsWith(`slave\n127.0.0.1\n${server.port}\n`));
    replica.cli('cluster', 'failover');
    await waitFor('the replica to be promoted', () => !isPrimary(server));
    await rejoin();
  }
  await rejoin();
  return {
    address: { nodes: servers.map(({ port }) => `127.0.0.1:${port}`) },
    nodes: servers.map((server) => nodeOf(server, { failOver: () => failOver(server), rejoin })),
    close: () => Promise.all(servers.map((server) => server.close())),
  };
}
