import type { Clock } from '@trunkline/kernel';
import { topicConfigText, type MetadataManager, type QuorumMetadataLog } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { BrokerProblem } from '../core/broker-problem.js';
import { NEEDS_MAJORITY } from '../quorum/quorum-wait.js';
import { unreachableVoters } from '../quorum/voter-liveness.js';
import { effectiveMinIsr, establishedReplicas } from '../replica/isr.js';
import type { ReplicaManager } from '../replica/replica-manager.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly clock: Clock;
  readonly metadata: MetadataManager;
  readonly quorum: QuorumMetadataLog | undefined;
  readonly replicas: ReplicaManager;
}

const PARTITIONS_SHOWN_MAX = 5;

/** The problems of a node as a member of its cluster: with the quorum, and with the ISRs of its replicas. */
export function clusterProblems(components: Dependencies): readonly BrokerProblem[] {
  const { quorum, metadata, config } = components;
  if (quorum === undefined) return [];
  if (!quorum.status.hasQuorum) {
    // The ISRs in this node's metadata may be outdated, so they are not reported.
    return [{ severity: 'unavailable', message: `no contact with an active controller; ${NEEDS_MAJORITY}` }];
  }
  const problems: BrokerProblem[] = [];
  if (metadata.image.brokers.get(config.nodeId)?.fenced === true && config.cluster.isBroker) {
    problems.push({ severity: 'unavailable', message: 'this broker is fenced: the controller misses its heartbeats' });
  }
  for (const id of unreachableVoters(components)) {
    problems.push({ severity: 'degraded', message: `voter ${id} of the metadata quorum is unreachable` });
  }
  return [...problems, ...isrProblems(components)];
}

/**
 * Only a replica that can catch up keeps its node from being ready. One without a leader or a usable log may stay out
 * of sync indefinitely, and no producer depends on one that a reassignment is still adding.
 */
function isrProblems({ metadata: { image }, replicas, config }: Dependencies): readonly BrokerProblem[] {
  const { nodeId, statics } = config;
  const behind: string[] = [];
  const leaderless: string[] = [];
  const absent = new Set<number>();
  const underMinIsr: string[] = [];
  for (const { name: topic, partitions } of image.topics) {
    for (const { index, leader, isr, replicas: assigned, addingReplicas } of partitions) {
      if (!assigned.includes(nodeId) || assigned.length === 1 || isr.length === assigned.length) continue;
      const name = `${topic}-${index}`;
      if (leader < 0) {
        leaderless.push(name);
        for (const id of assigned) if (image.brokers.get(id)?.fenced !== false) absent.add(id);
      } else if (leader === nodeId) {
        const minIsr = Number(topicConfigText(image.configs, statics, topic, 'min.insync.replicas'));
        const established = establishedReplicas({ replicas: assigned, addingReplicas });
        if (isr.length < effectiveMinIsr(minIsr, established)) underMinIsr.push(name);
      } else if (!isr.includes(nodeId) && !addingReplicas.includes(nodeId)) {
        if (!isOffline(replicas, topic, index)) behind.push(name);
      }
    }
  }
  return [
    ...listed('unavailable', 'replicas on this node are not in sync yet', behind),
    ...listed('degraded', describeLeaderless(absent), leaderless),
    ...listed('degraded', 'partitions are below min.insync.replicas and reject acks=all', underMinIsr),
  ];
}

function describeLeaderless(absent: ReadonlySet<number>): string {
  const advice = absent.size === 0 ? '' : `; start broker ${[...absent].toSorted((a, b) => a - b).join(' and ')}`;
  return `partitions have no leader, because no running replica is known to have every record${advice}`;
}

function isOffline(replicas: ReplicaManager, topic: string, index: number): boolean {
  const found = replicas.find(topic, index);
  return typeof found === 'string' ? found === 'KAFKA_STORAGE_ERROR' : found.ended !== undefined;
}

function listed(severity: BrokerProblem['severity'], what: string, names: readonly string[]): readonly BrokerProblem[] {
  if (names.length === 0) return [];
  const more = names.length > PARTITIONS_SHOWN_MAX ? ` and ${names.length - PARTITIONS_SHOWN_MAX} more` : '';
  return [{ severity, message: `${what}: ${names.slice(0, PARTITIONS_SHOWN_MAX).join(', ')}${more}` }];
}
