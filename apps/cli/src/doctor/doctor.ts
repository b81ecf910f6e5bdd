import type { ServerState } from '@trunkline/bus/engine';
import {
  type BrokerDescription,
  type KafkaClient,
  KafkaError,
  type TopicDescription,
  quorumHealth,
} from '@trunkline/kafka-client';
import { ApiVersions } from '@trunkline/kafka-protocol';
import { asError, hasRole, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { failIfUnknown, inspect } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import { escapeControls } from '../core/table.js';
import { countDeadLetters } from '../dead/counts.js';
import { isLeftover } from '../queues/stored.js';
import { durabilityFindings, minIsrFindings, quorumFinding } from './cluster-findings.js';
import { checkDisks } from './disks.js';
import {
  type Finding,
  type BrokerProbe,
  type PartitionQueue,
  brokerFindings,
  clockFinding,
  formatFindings,
  groupFindings,
  replicaFindings,
  workerFindings,
} from './findings.js';
import { checkJobStore } from './job-store.js';
import { readRedundancy, singleFailureFindings } from './single-failure.js';

const MAX_PROBE_MS = 5_000;

export async function doctor(session: Session): Promise<void> {
  const brokers = await session.brokersOnly();
  const findings = await checkCluster(brokers ?? session);
  if (brokers !== undefined) findings.push(await checkRedis(session));
  session.print.result(findings, () => escapeControls(formatFindings(findings), true));
  if (findings.some(({ level }) => level === 'broken')) session.host.exitCode = 1;
}

function checkRedis(session: Session): Promise<Finding> {
  return session.pingRedis().then(
    () => ({ level: 'fine', text: 'Redis responds' }),
    (reason: unknown) => ({ level: 'broken', text: `queues and calls are unavailable: ${asError(reason).message}` }),
  );
}

async function checkCluster(session: Session): Promise<Finding[]> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  await client.connect();
  const { brokers } = await admin.cluster.describe();
  const probes = await Promise.all(brokers.map((broker) => probeBroker(client, broker, session.timeoutMs)));
  const allReachable = probes.every(({ error }) => error === undefined);
  const beforeMs = Date.now();
  const quorum = await quorumHealth(admin, session.timeoutMs);
  const clock = clockFinding(quorum.state === 'available' ? quorum.leaderMs : undefined, (beforeMs + Date.now()) / 2);
  const findings: Finding[] = [...brokerFindings(probes), quorumFinding(quorum), clock];
  const reachable = probes.filter(({ error }) => error === undefined);
  const disks = reachable.map(({ broker }) =>
    checkDisks(client, admin, broker.nodeId, Math.min(session.timeoutMs, MAX_PROBE_MS)),
  );
  findings.push(...(await Promise.all(disks)).flat());
  const names = (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
  const topics = names.length === 0 ? [] : (await admin.topics.describe(names)).values();
  // Without a quorum, or before a dead broker is fenced, the metadata still lists its replicas as in sync.
  const isCurrent = allReachable && quorum.state !== 'lost';
  findings.push(...replicaFindings(topics).filter(({ level }) => isCurrent || level !== 'fine'));
  findings.push(...durabilityFindings(topics, brokers.length));
  // Groups and dead letters are spread over all brokers, so a missing broker would silently truncate the result.
  if (isCurrent) {
    findings.push(...(await minIsrFindings(admin, topics)));
    const live = brokers.map(({ nodeId }) => nodeId);
    findings.push(...singleFailureFindings(await readRedundancy(admin, live, quorum, topics)));
    findings.push(...(await consumerFindings(session, topics).catch(deniedFindings)));
  } else {
    findings.push({
      level: 'notice',
      text: 'redundancy, groups and dead letters were not checked, because a broker or the quorum is unreachable',
    });
  }
  return findings;
}

async function consumerFindings(session: Session, topics: readonly TopicDescription[]): Promise<Finding[]> {
  const store = await checkJobStore(session, topics);
  // Reading the offsets of such a partition would wait for the whole timeout, and the counts would be incomplete.
  if (topics.some(({ partitions }) => partitions.some(({ leader }) => leader === undefined))) {
    const text = 'groups and dead letters were not checked, because partitions have no leader';
    return [...store.findings, { level: 'notice', text }];
  }
  // The groups that a queue has left on its move into the job store have no work.
  const groups = (name: string): boolean =>
    !store.queues.has(queueOfWorkers(name) ?? '') && !isLeftover(name.replace(/\.keepers$/, ''), store.queues);
  const { state } = await inspect(session, { groups, offsets: () => false });
  const empty = [...state.groups.values()].filter((group) => group.state === 'Empty');
  const dead = await countDeadLetters(session);
  failIfUnknown([...empty.map(({ lag, error }) => (lag === undefined ? error : undefined)), ...dead.errors.values()]);
  const idle = empty.flatMap(({ name, lag = 0 }) => (lag > 0 ? [{ group: name, lag }] : []));
  return [
    ...store.findings,
    ...groupFindings([...idle, ...store.idle], dead.counts),
    ...workerFindings(partitionQueues(state)),
  ];
}

/** A missing right must not hide the findings about the cluster. Throws any other error. */
function deniedFindings(reason: unknown): Finding[] {
  if (!(reason instanceof Error) || !reason.message.includes('AUTHORIZATION_FAILED')) throw reason;
  const text = `groups and dead letters were not checked: ${reason.message}`;
  return [{ level: 'notice', text, advice: 'use a login with Describe on every group and Read on every topic' }];
}

/** Connects to a broker at its advertised address. */
async function probeBroker(
  { cluster }: KafkaClient,
  broker: BrokerDescription,
  timeoutMs: number,
): Promise<BrokerProbe> {
  const target = { kind: 'node', nodeId: broker.nodeId } as const;
  const request = { clientSoftwareName: 'trunkline-cli', clientSoftwareVersion: '1' };
  try {
    const { body } = await cluster.request(target, ApiVersions, request, {
      timeoutMs: Math.min(timeoutMs, MAX_PROBE_MS),
    });
    const apis = body.apiKeys.map(({ apiKey, minVersion, maxVersion }) => `${apiKey}:${minVersion}-${maxVersion}`);
    return { broker, apiVersions: apis.toSorted().join(' ') };
  } catch (reason) {
    return { broker, error: KafkaError.from(reason, 'UNREACHABLE').detail };
  }
}

/** The queues whose workers own partitions. A schedule has one partition by design, and is not among them. */
function partitionQueues({ topics, groups }: ServerState): readonly PartitionQueue[] {
  return [...topics.values()].flatMap(({ name, partitions }) => {
    const { type, memberCount: workers } = groups.get(workersGroup(name)) ?? {};
    if (workers === undefined || type === 'share' || hasRole(name, 'schedule')) return [];
    return [{ queue: name, partitions: partitions.length, workers }];
  });
}
