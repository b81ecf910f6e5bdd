import type { Admin, QuorumHealth, TopicDescription } from '@trunkline/kafka-client';
import { listed } from '../cluster/operation.js';
import { formatQuorumHealth } from '../cluster/quorum-health.js';
import { MIN_ISR } from '../cluster/topic-configs.js';
import type { Finding } from './findings.js';

const REPLICAS_WANTED = 3;

export function quorumFinding(health: QuorumHealth): Finding {
  const text = formatQuorumHealth(health);
  if (health.state !== 'available') {
    return health.state === 'lost'
      ? { level: 'broken', text, advice: 'start a majority of the voters' }
      : { level: 'notice', text };
  }
  if (health.unreachable.length === 0) return { level: 'fine', text };
  const advice = `start them, or remove a retired node: trunkline cluster decommission ${health.unreachable[0]}`;
  return { level: 'broken', text, advice };
}

/** Finds state that a cluster keeps on fewer disks than it could. */
export function durabilityFindings(topics: readonly TopicDescription[], brokers: number): readonly Finding[] {
  if (brokers < 2) return [];
  const factor = Math.min(REPLICAS_WANTED, brokers);
  const namesOf = (internal: boolean, wanted: number): string => {
    const names = topics
      .filter(
        ({ isInternal, partitions }) =>
          isInternal === internal && partitions.some(({ replicas }) => replicas.length < wanted),
      )
      .map(({ name }) => name);
    return listed(names);
  };
  const [internal, others] = [namesOf(true, factor), namesOf(false, 2)];
  const findings: Finding[] = [];
  if (internal !== '') {
    const text = `internal topics have fewer than ${factor} replicas, so a lost disk can lose offsets, transactions or leases: ${internal}`;
    findings.push({ level: 'notice', text, advice: 'trunkline cluster balance' });
  }
  if (others !== '') {
    const text = `topics have one replica, so a lost disk loses their records: ${others}`;
    findings.push({ level: 'notice', text, advice: `trunkline cluster balance --replication-factor ${factor}` });
  }
  return findings.length > 0 ? findings : [{ level: 'fine', text: 'every topic is replicated' }];
}

/**
 * Finds topics with three or more replicas that can acknowledge a record from one disk. A user topic's own minimum is
 * its owner's choice, and a topic whose configs the caller may not read is skipped.
 */
export async function minIsrFindings(admin: Admin, topics: readonly TopicDescription[]): Promise<readonly Finding[]> {
  const replicated = topics.filter(({ partitions }) =>
    partitions.some(({ replicas }) => replicas.length >= REPLICAS_WANTED),
  );
  if (replicated.length === 0) return [];
  const resourceOf = ({ name }: TopicDescription) => ({ type: 'topic', name }) as const;
  const described = await admin.configs.describe(replicated.map(resourceOf), { names: [MIN_ISR] });
  const exposed = replicated.filter((topic) => {
    const minimum = described.get(resourceOf(topic))?.value?.get(MIN_ISR);
    return minimum?.value === '1' && (topic.isInternal || minimum.source !== 'dynamic_topic');
  });
  if (exposed.length === 0) return [];
  const names = listed(exposed.map(({ name }) => name));
  const text = `topics have ${MIN_ISR}=1, so a record can be acknowledged from one disk: ${names}`;
  return [{ level: 'notice', text, advice: `trunkline cluster balance --replication-factor ${REPLICAS_WANTED}` }];
}
