import { type Admin, type BrokerDescription, type KafkaClient, KafkaError } from '@trunkline/client';
import { ApiVersions } from '@trunkline/protocol';
import { lagsOf, sum } from '../core/lag.js';
import type { Session } from '../core/session.js';
import { plainText } from '../core/table.js';
import { deadLetters } from '../dead/dead.js';
import {
  type Finding,
  type IdleGroup,
  type Visit,
  brokerFindings,
  clockFinding,
  findingsText,
  groupFindings,
  replicaFindings,
} from './findings.js';

const VISIT_MS_MAX = 5_000;

export async function doctor(session: Session): Promise<void> {
  const [client, admin] = await Promise.all([session.client(), session.admin()]);
  await client.connect();
  const { brokers } = await admin.cluster.describe();
  const visits = await Promise.all(brokers.map((broker) => visit(client, broker, session.timeoutMs)));
  const isWhole = visits.every(({ error }) => error === undefined);
  const findings: Finding[] = [...brokerFindings(visits), await clocks(admin)];
  const names = (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
  const topics = names.length === 0 ? [] : (await admin.topics.describe(names)).values();
  findings.push(...replicaFindings(topics));
  // Groups and dead letters are spread over all brokers: with one missing the answer would look whole.
  if (isWhole) findings.push(...groupFindings(await idleGroups(admin), await deadLetters(admin)));
  else findings.push({ level: 'notice', text: 'groups and dead letters were not looked at: not every broker answers' });
  session.print.result(findings, () => plainText(findingsText(findings), true));
  if (findings.some(({ level }) => level === 'broken')) session.host.exitCode = 1;
}

/** Goes where the broker sends its clients. */
async function visit({ cluster }: KafkaClient, broker: BrokerDescription, timeoutMs: number): Promise<Visit> {
  const target = { kind: 'node', nodeId: broker.nodeId } as const;
  const asked = { clientSoftwareName: 'trunkline-cli', clientSoftwareVersion: '1' };
  try {
    const { body } = await cluster.ask(target, ApiVersions, asked, { timeoutMs: Math.min(timeoutMs, VISIT_MS_MAX) });
    const apis = body.apiKeys.map(({ apiKey, minVersion, maxVersion }) => `${apiKey}:${minVersion}-${maxVersion}`);
    return { broker, speaks: apis.toSorted().join(' ') };
  } catch (reason) {
    return { broker, error: KafkaError.from(reason, 'UNREACHABLE').detail };
  }
}

/** The metadata leader says when it heard of itself last: that is its time now. */
async function clocks(admin: Admin): Promise<Finding> {
  const beforeMs = Date.now();
  const quorum = await admin.cluster.describeQuorum().catch((reason: unknown) => {
    if (reason instanceof KafkaError) return undefined;
    throw reason;
  });
  const nowMs = (beforeMs + Date.now()) / 2;
  return clockFinding(quorum?.voters.find(({ nodeId }) => nodeId === quorum.leaderId)?.lastFetchMs, nowMs);
}

async function idleGroups(admin: Admin): Promise<readonly IdleGroup[]> {
  const groups = await admin.groups.list();
  const empty = groups.filter(({ state, type }) => state === 'Empty' && type !== 'share').map(({ groupId }) => groupId);
  const lags = await lagsOf(admin, empty);
  return empty
    .map((group) => ({ group, lag: sum((lags.get(group) ?? []).map(({ lag }) => lag)) }))
    .filter(({ lag }) => lag > 0);
}
