import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import type { KafkaClient } from '@trunkline/kafka-client';
import { fromUtf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { newClient } from '../cluster/recorder.js';
import { type LocalNode, localNodes, run } from './local-node.js';
import {
  type Containers,
  type Environment,
  SERVICE_LINKS,
  composeContainers,
  composeServices,
  deployFile,
  instruction,
  kubernetesObjects,
  metricsIn,
  monitoringQueries,
  podContainers,
} from './manifests.js';

const TOPIC = 'orders';
const HEALTH_CHECK = 'apps/broker/deploy/healthcheck.mjs';
const scratch = mkdtempSync(join(tmpdir(), 'trunkline-deployment-'));
const newDir = () => mkdtempSync(join(scratch, 'case-'));
const prepared: LocalNode[] = [];
afterEach(() => Promise.all(prepared.map((node) => node.stop('SIGKILL'))));
afterAll(() => rmSync(scratch, { recursive: true }));

async function prepare(containers: Containers, base?: Environment): Promise<LocalNode[]> {
  const nodes = await localNodes(newDir(), containers, base);
  prepared.push(...nodes);
  return nodes;
}

async function startAll(containers: Containers): Promise<LocalNode[]> {
  const nodes = await prepare(containers);
  await Promise.all(nodes.map((node) => node.start()));
  return nodes;
}

async function withClient<T>({ bootstrap }: LocalNode, use: (client: KafkaClient) => Promise<T>): Promise<T> {
  const client = newClient(bootstrap, 'operator');
  return use(client).finally(() => client.close());
}

/** Creates the topic, and writes each value in a batch of its own. */
function write(node: LocalNode, values: readonly string[], topic: object = {}): Promise<void> {
  return withClient(node, async (client) => {
    await client.admin().topics.create([{ name: TOPIC, partitions: 1, ...topic }]);
    const producer = client.producer();
    for (const value of values) await producer.send({ topic: TOPIC, value });
  });
}

function read(node: LocalNode, count: number): Promise<string[]> {
  return withClient(node, async (client) => {
    const consumer = client.consumer({ reset: 'earliest' });
    await consumer.assign([{ topic: TOPIC, partition: 0 }]);
    const values: string[] = [];
    const poll = async () => values.push(...(await consumer.poll(100)).map(({ value }) => fromUtf8(value!))) >= count;
    await until('the records are read', poll, 30_000);
    return values;
  });
}

const inSync = (node: LocalNode): Promise<number> =>
  withClient(
    node,
    async (client) => (await client.admin().topics.describe([TOPIC])).value(TOPIC).partitions[0]!.isr.length,
  );

function isListening(address: string): Promise<boolean> {
  const [host, port] = address.split(':');
  const socket = connect(Number(port), host!);
  return once(socket, 'connect').then(() => socket.destroy().destroyed);
}

const identityOf = (node: LocalNode): string => readFileSync(join(node.dataDir, 'meta.properties'), 'utf8');

/** The path, modification time and content hash of everything in a directory. */
function fingerprint(dir: string): string[] {
  return ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })].map((name) => {
    const stat = statSync(join(dir, name));
    const content = stat.isFile() ? readFileSync(join(dir, name)) : '';
    return `${name} ${stat.mtimeMs} ${createHash('sha256').update(content).digest('hex')}`;
  });
}

/** The kind of environment that runs the apache/kafka image in combined mode. */
function kafkaContainers(ids: readonly number[], more: Environment): Containers {
  return ids.map((id) => ({
    hosts: [`kafka-${id}`],
    environment: {
      ...SERVICE_LINKS,
      KAFKA_NODE_ID: String(id),
      KAFKA_PROCESS_ROLES: 'broker,controller',
      KAFKA_CONTROLLER_QUORUM_VOTERS: ids.map((voter) => `${voter}@kafka-${voter}:9093`).join(','),
      KAFKA_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_LISTENERS: 'CONTROLLER://:9093,PLAINTEXT://:19092,PLAINTEXT_HOST://:9092',
      KAFKA_ADVERTISED_LISTENERS: `PLAINTEXT://kafka-${id}:19092,PLAINTEXT_HOST://localhost:9092`,
      KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT',
      KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
      KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
      KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '1',
      KAFKA_TRANSACTION_STATE_LOG_MIN_ISR: '1',
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: '1',
      KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: '1',
      KAFKA_LOG_DIRS: '/tmp/kraft-combined-logs',
      KAFKA_HEAP_OPTS: '-Xms1G -Xmx1G',
      KAFKA_OPTS: '-Djavax.net.ssl.keyStorePassword=hunter2',
      ...more,
    },
  }));
}

describe("an environment for Apache Kafka's image", () => {
  it('starts one node, which keeps its cluster id', async () => {
    const [node] = (await startAll(kafkaContainers([1], { CLUSTER_ID: 'first' }))) as [LocalNode];
    await write(node, ['a']);
    expect(await node.stop()).toBe(0);
    expect(node.output).not.toMatch(/hunter2|is not a setting/);
    expect(identityOf(node)).toContain('cluster.id=first\n');
    expect(await node.launch({ CLUSTER_ID: 'second' })).toBe(1);
    expect(node.output).toContain('says cluster.id=first, but this node is configured for cluster second');
    await node.start();
    expect(await read(node, 1)).toEqual(['a']);
  });

  it('starts three nodes without CLUSTER_ID, and lost disks cannot replace the surviving log', async () => {
    const nodes = (await startAll(kafkaContainers([1, 2, 3], {}))) as [LocalNode, LocalNode, LocalNode];
    const [survivor, ...lost] = nodes;
    await write(survivor, ['a'], { replicationFactor: 3 });
    const before = lost.map(identityOf);
    await Promise.all(lost.map((node) => node.stop('SIGKILL')));
    for (const node of lost) rmSync(node.dataDir, { recursive: true });

    expect(await lost[0].launch({ CLUSTER_ID: 'other' })).toBe(1);
    expect(lost[0].output).toContain('was not formatted: a voter belongs to cluster');
    for (const node of lost) void node.launch();
    await until('both are formatted', () => lost.every(({ output }) => output.includes('formatted')), 30_000);
    for (const [index, node] of lost.entries()) {
      expect(node.output).toContain('as a new disk');
      expect(identityOf(node)).not.toBe(before[index]);
    }

    // After a restart without a leader, the survivor has not applied the registrations.
    await Promise.all(nodes.map((node) => node.stop('SIGKILL')));
    rmSync(lost[0].dataDir, { recursive: true });
    void survivor.launch();
    await until('the survivor listens', () => isListening(survivor.bootstrap), 30_000);
    expect(await lost[0].launch({ KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS: '200' })).toBe(1);
    expect(lost[0].output).toContain('was not formatted: the cluster has run before');
  });
});

describe('the manifests', () => {
  it('mount the volume of the image, and publish the ports that they advertise', () => {
    expect([instruction('USER'), instruction('WORKDIR')]).toEqual(['1000:1000', instruction('VOLUME')]);
    for (const [, service] of ['compose.yaml', 'compose.cluster.yaml'].flatMap(composeServices)) {
      const port = (variable: string) => /HOST:\/\/[^:]*:(\d+)/.exec(service.environment[variable])![1];
      expect(service.ports).toContain(`127.0.0.1:${port('KAFKA_ADVERTISED_LISTENERS')}:${port('KAFKA_LISTENERS')}`);
      expect(service.volumes[0].split(':')[1]).toBe(instruction('VOLUME'));
    }
    const objects = kubernetesObjects();
    const { spec } = objects.find(({ kind }) => kind === 'StatefulSet');
    expect(spec.template.spec.containers[0].volumeMounts[0].mountPath).toBe(instruction('VOLUME'));
    // All pods can be unready while they serve clients, so no Service may hide those.
    const published = { publishNotReadyAddresses: true, selector: spec.template.metadata.labels };
    const services = objects.filter(({ kind }) => kind === 'Service').map((one) => [one.metadata.name, one.spec]);
    expect(Object.fromEntries(services)).toMatchObject({ kafka: published, [spec.serviceName]: published });
  });

  it('admit only their namespace to the client port, and only the brokers to the controller port', () => {
    const objects = kubernetesObjects();
    const { metadata, spec } = objects.at(-1).spec.template;
    const policy = objects.find(({ kind }) => kind === 'NetworkPolicy').spec;
    const [brokers, namespace] = [{ podSelector: { matchLabels: metadata.labels } }, { podSelector: {} }];
    const admitted = (spec.containers[0].ports as { name: string; containerPort: number }[]).map((each) => [
      each.name,
      (policy.ingress as { from?: object[]; ports?: { port: number }[] }[])
        .filter(({ ports }) => ports?.some(({ port }) => port === each.containerPort) ?? true)
        .flatMap(({ from }): unknown => from ?? 'everyone'),
    ]);
    expect(policy.podSelector).toEqual(brokers.podSelector);
    expect(Object.fromEntries(admitted)).toEqual({
      kafka: [namespace, brokers],
      controller: [brokers],
      http: [brokers, 'everyone'],
    });
  });

  it('start the StatefulSet, in which a pod recovers from the loss of its volume', async () => {
    const [first, , last] = (await startAll(podContainers())) as [LocalNode, LocalNode, LocalNode];
    const container = kubernetesObjects().at(-1).spec.template.spec.containers[0];
    for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe']) {
      expect((await first.get(container[probe].httpGet.path)).status).toBe(200);
    }
    await write(first, ['a']);
    const before = identityOf(last);
    await last.stop();
    rmSync(last.volume, { recursive: true });
    await last.start();
    expect(identityOf(last)).not.toBe(before);
    await until('the replica is back', async () => (await inSync(last)) === 3, 30_000);
    await last.stop();
    expect(run(['dump-log', '--records', join(last.volume, `${TOPIC}-0`)]).output).toContain('"value":"a"');
  });

  it('restore the StatefulSet from a backup, by the steps of the manual', async () => {
    const lost = await startAll(podContainers());
    const location = newDir();
    await write(lost[0]!, ['a']);
    expect(await lost[1]!.exec(['trunkline', 'backup', 'create', location, '--brokers', '127.0.0.1:9092']).exited).toBe(
      0,
    );
    await Promise.all(lost.map((pod) => pod.stop('SIGKILL')));

    const pods = (await prepare(podContainers())) as [LocalNode, LocalNode, LocalNode];
    const [first, , last] = pods;
    const [claim, job] = kubernetesObjects('kubernetes-restore.yaml');
    const { metadata, spec } = kubernetesObjects().at(-1);
    expect(claim.metadata.name).toBe(`${spec.volumeClaimTemplates[0].metadata.name}-${metadata.name}-0`);
    const { initContainers, containers } = job.spec.template.spec;
    const local = (arg: string) => arg.replace(/^s3:.*/, location).replace(instruction('VOLUME'), first.volume);
    expect(await first.exec(initContainers[0].command.map(local)).exited).toBe(0);
    expect(run(containers[0].args.map(local))).toEqual({ status: 0, output: expect.stringContaining('node.id=0') });
    await Promise.all(pods.map((pod) => pod.start({ TRUNKLINE_AUTO_FORMAT: 'join' })));
    expect(await first.exec(['trunkline', 'cluster', 'grow', '--yes', '--brokers', '127.0.0.1:9092']).exited).toBe(0);

    await until('every pod has a replica', async () => (await inSync(last)) === 3, 30_000);
    await first.stop();
    expect(await read(last, 1)).toEqual(['a']);
  });

  it('give the image the tested version of the package that S3 needs', () => {
    const { aws4fetch } = JSON.parse(readFileSync('package.json', 'utf8')).devDependencies;
    expect(readFileSync('apps/broker/Dockerfile', 'utf8')).toContain(`.tgz aws4fetch@${aws4fetch}\n`);
  });

  it('make a pod wait with its stop while anything depends on it, and still start from cold', async () => {
    const pods = (await startAll(podContainers())) as [LocalNode, LocalNode, LocalNode];
    const [first, , last] = pods;
    const { spec } = kubernetesObjects().at(-1).spec.template;
    const [{ lifecycle, readinessProbe }] = spec.containers;
    const { command } = lifecycle.preStop.exec;
    expect(Number(/--wait (\d+)m/.exec(command.at(-1))![1]) * 60).toBeLessThan(spec.terminationGracePeriodSeconds);
    await write(first, ['a'], { assignments: [[0]], partitions: undefined });

    const hook = first.exec(command);
    await until('the hook waits', () => hook.output().includes(`waiting: ${TOPIC}/0 depends on node 0`), 60_000);
    const repair = 'trunkline cluster balance --replication-factor 3 --yes --brokers 127.0.0.1:9092';
    expect(await last.exec(['sh', '-c', repair]).exited).toBe(0);
    expect(await hook.exited).toBe(0);

    await last.stop('SIGKILL');
    const second = first.exec(command);
    await until('the hook waits', () => second.output().includes('waiting: the metadata quorum and 1 more'), 60_000);
    await last.start();
    expect(await second.exited).toBe(0);

    // Without a quorum no pod is ready, but a client still bootstraps from the one that is left.
    await Promise.all(pods.slice(1).map((pod) => pod.stop('SIGKILL')));
    await until('it is not ready', async () => !(await first.get(readinessProbe.httpGet.path)).ok, 60_000);
    const topics = await withClient(first, (client) => client.admin().topics.list());
    expect(topics.map(({ name }) => name)).toEqual([TOPIC]);

    await first.stop('SIGKILL');
    await Promise.all(pods.map((pod) => pod.start()));
    for (const pod of pods)
      await until('it is ready', async () => (await pod.get(readinessProbe.httpGet.path)).ok, 60_000);
    expect(await read(last, 1)).toEqual(['a']);
  });

  it('start three compose services, which export every monitored metric and can be restored together', async () => {
    const nodes = await startAll(composeContainers('compose.cluster.yaml'));
    await write(nodes[0]!, ['a', 'b']);
    const scrapes = await Promise.all(nodes.map(async (node) => (await node.get('/metrics')).text()));
    // Prometheus itself records `up`, and only a node with TLS has certificates.
    const ofCertificates = ['trunkline_certificate_expiring', 'trunkline_certificate_expiry_timestamp_seconds'];
    const exported = new Set(['up', ...ofCertificates, ...scrapes.join('\n').match(/^\w+/gm)!]);
    const used = monitoringQueries().map(metricsIn);
    expect(used.filter((names) => names.length === 0)).toEqual([]);
    expect(used.flat().filter((name) => !exported.has(name))).toEqual([]);

    expect(await Promise.all(nodes.map((node) => node.stop()))).toEqual([0, 0, 0]);
    for (const { volume, root } of nodes) {
      execFileSync('tar', ['-C', volume, '-czf', join(root, 'backup.tgz'), '.']);
      rmSync(volume, { recursive: true });
      mkdirSync(volume);
      execFileSync('tar', ['-C', volume, '-xzf', join(root, 'backup.tgz')]);
    }
    expect(run(['check', nodes[0]!.volume])).toMatchObject({ status: 0 });
    await Promise.all(nodes.map((node) => node.start()));
    expect(await read(nodes[1]!, 2)).toEqual(['a', 'b']);
  });

  it('let a node wait half an hour for its peers', () => {
    const name = 'KAFKA_INITIAL_BROKER_REGISTRATION_TIMEOUT_MS';
    expect(podContainers()[0]!.environment[name]).toBe('1800000');
    expect(deployFile('trunkline-broker.service')).toContain(`\nEnvironment=${name}=1800000\n`);
  });

  it("start the systemd unit's command in its state directory", async () => {
    const unit = (key: string) => new RegExp(`^${key}=(.*)$`, 'm').exec(deployFile('trunkline-broker.service'))![1]!;
    const environment = { ...Object.fromEntries([unit('Environment').split('=')]), KAFKA_LISTENERS: 'PLAINTEXT://:1' };
    const [node] = (await prepare([{ hosts: [], environment }], {})) as [LocalNode];
    await node.start({}, unit('ExecStart').split('trunkline-broker ')[1]!.split(' '));
    expect(await node.stop()).toBe(0);
    expect(readdirSync(join(node.root, '/var/lib', unit('StateDirectory')))).toContain('meta.properties');
  });
});

describe('the single compose service', () => {
  const VALUES = ['first', 'second', 'third'];
  const SEGMENT = `${TOPIC}-0/00000000000000000000.log`;
  const METADATA = '__cluster_metadata-0';
  let node: LocalNode;
  let health: unknown[];

  beforeAll(async () => {
    [node] = (await prepare(composeContainers('compose.yaml'))) as [LocalNode];
    const user = ['--add-scram', 'SCRAM-SHA-256=[name=admin,password=hunter2]'];
    run(['format', '--data-dir', node.volume, '--cluster-id', 'one', '--node-id', '1', ...user]);
    await node.start();
    await write(node, VALUES);
    const running = run([], node.environment, HEALTH_CHECK);
    await node.stop();
    health = [running.status, run([], node.environment, HEALTH_CHECK).status];
  });

  function copy(): string {
    const dir = newDir();
    cpSync(node.volume, dir, { recursive: true });
    return dir;
  }

  function flipByte(path: string, at: number): void {
    const bytes = readFileSync(path);
    bytes[at]! ^= 0x40;
    writeFileSync(path, bytes);
  }

  it('is healthy only while it runs, and writes only to its volume', () => {
    expect(health).toEqual([0, 1]);
    const paths = readdirSync(node.root, { recursive: true, encoding: 'utf8' }).map((name) => join(node.root, name));
    expect(paths.filter((path) => !path.startsWith(node.volume) && !node.volume.startsWith(path))).toEqual([]);
  });

  it('is checked and dumped without a write, and without its secrets', () => {
    const before = fingerprint(node.volume);
    const checked = run(['check'], { KAFKA_LOG_DIRS: node.volume });
    expect(checked).toEqual({
      status: 0,
      output: expect.stringMatching(/orders-0: start=0 end=3 records=3 .*\nok: logs=2 errors=0 warnings=0\n$/),
    });
    const { output } = run([
      'dump-log',
      '--records',
      '--from-offset',
      '1',
      join(node.volume, SEGMENT),
      join(node.volume, METADATA),
    ]);
    const values = output
      .trim()
      .split('\n')
      .flatMap((line) => JSON.parse(line).value ?? []);
    expect(values.slice(0, 2)).toEqual(['second', 'third']);
    expect(values).toContainEqual(
      expect.objectContaining({ name: 'admin', storedKey: '(hidden)', serverKey: '(hidden)' }),
    );
    expect(fingerprint(node.volume)).toEqual(before);
  });

  it.each<[string, (dir: string) => void, number, RegExp]>([
    [
      'a flipped bit',
      (dir) => flipByte(join(dir, SEGMENT), 70),
      1,
      /error: .*damaged at byte 0 \(offset 0\): checksum/,
    ],
    ['an emptied segment', (dir) => truncateSync(join(dir, SEGMENT)), 1, /error: .*offsets up to 3 were durable/],
    ['a torn tail', (dir) => appendFileSync(join(dir, SEGMENT), 'torn'), 0, /warning: .*interrupted write/],
    [
      'a lost partition',
      (dir) => rmSync(join(dir, `${TOPIC}-0`), { recursive: true }),
      1,
      /error: orders-0 is assigned/,
    ],
    [
      'damaged metadata',
      (dir) => flipByte(join(dir, METADATA, '00000000000000000000.log'), 70),
      1,
      /error: .*cannot be loaded/,
    ],
    ['a lost identity', (dir) => rmSync(join(dir, 'meta.properties')), 1, /error: .*is not a data directory/],
  ])('has a check that reports %s and leaves it', (_, damage, status, message) => {
    const dir = copy();
    damage(dir);
    const before = fingerprint(dir);
    expect(run(['check', dir])).toEqual({ status, output: expect.stringMatching(message) });
    expect(fingerprint(dir)).toEqual(before);
  });

  it('has a dump that continues after a damaged batch', () => {
    const path = join(copy(), SEGMENT);
    flipByte(path, 70);
    expect(run(['dump-log', '--records', path])).toEqual({
      status: 1,
      output: expect.stringMatching(/checksum mismatch at offset 0[^]*"third"/),
    });
  });

  it('is restored from a backup', async () => {
    const [restored] = (await prepare(composeContainers('compose.yaml'))) as [LocalNode];
    const backup = join(newDir(), 'backup.tgz');
    execFileSync('tar', ['-C', node.volume, '-czf', backup, '.']);
    mkdirSync(restored.volume, { recursive: true });
    execFileSync('tar', ['-C', restored.volume, '-xzf', backup]);
    await restored.start();
    await write(restored, ['fourth']);
    expect(await read(restored, 4)).toEqual([...VALUES, 'fourth']);
  });
});
