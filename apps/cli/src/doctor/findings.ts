import type { BrokerDescription, TopicDescription } from '@trunkline/kafka-client';
import { shellCommand } from '@trunkline/kernel';
import type { DeadLetterCount } from '../dead/format.js';
import { formatDuration } from '../core/time.js';

export type Level = 'fine' | 'notice' | 'broken';

/** The result of one check, with advice if the user should act. */
export interface Finding {
  readonly level: Level;
  readonly text: string;
  readonly advice?: string;
}

/** The result of contacting a broker at its advertised address. */
export interface BrokerProbe {
  readonly broker: BrokerDescription;
  /** Why the broker is unreachable at that address. */
  readonly error?: string;
  /** The supported APIs and version ranges as one string, which is equal for brokers of the same release. */
  readonly apiVersions?: string;
}

export function brokerFindings(probes: readonly BrokerProbe[]): readonly Finding[] {
  const findings: Finding[] = probes.map(({ broker: { nodeId, host, port }, error }) => {
    if (error === undefined) return { level: 'fine', text: `broker ${nodeId} is reachable at ${host}:${port}` };
    return {
      level: 'broken',
      text: `broker ${nodeId} is unreachable at its advertised address ${host}:${port}: ${error}`,
      advice: 'start it, or set its advertised.listeners to an address that clients can reach',
    };
  });
  const reachable = probes.filter(({ apiVersions }) => apiVersions !== undefined);
  if (reachable.length < 2) return findings;
  const sameVersions = new Set(reachable.map(({ apiVersions }) => apiVersions)).size === 1;
  const uniform: Finding = { level: 'fine', text: 'all brokers support the same protocol versions' };
  const mixed: Finding = {
    level: 'notice',
    text: 'brokers support different protocol versions',
    advice: 'this is expected during a rolling upgrade; otherwise upgrade all brokers to the same release',
  };
  return [...findings, sameVersions ? uniform : mixed];
}

/** Smaller differences between clocks may be network latency. */
const MAX_SKEW_MS = 500;

/**
 * `leaderMs` is the metadata leader's time at the local time `nowMs`, or undefined if the cluster does not report it.
 */
export function clockFinding(leaderMs: number | undefined, nowMs: number): Finding {
  if (leaderMs === undefined) {
    return { level: 'notice', text: 'clocks were not compared: this cluster does not report its time' };
  }
  const skewMs = Math.abs(leaderMs - nowMs);
  const others = 'other brokers do not report their time';
  if (skewMs <= MAX_SKEW_MS) {
    return { level: 'fine', text: `the clock of the metadata leader agrees with this machine's; ${others}` };
  }
  return {
    level: 'notice',
    text: `the clock of the metadata leader is ${formatDuration(skewMs)} ${leaderMs > nowMs ? 'ahead of' : 'behind'} this machine's; ${others}`,
    advice: 'synchronize both with NTP: deadlines, delays and retention depend on them',
  };
}

const MAX_LISTED_PARTITIONS = 5;

export function replicaFindings(topics: readonly TopicDescription[]): readonly Finding[] {
  const all = topics.flatMap(({ name, partitions }) => partitions.map((each) => ({ ...each, name })));
  const topicPartitions = (some: typeof all): string => {
    const named = some.slice(0, MAX_LISTED_PARTITIONS).map(({ name, partition }) => `${name}/${partition}`);
    return `${named.join(', ')}${some.length > MAX_LISTED_PARTITIONS ? ` and ${some.length - MAX_LISTED_PARTITIONS} more` : ''}`;
  };
  const leaderless = all.filter(({ leader }) => leader === undefined);
  const underReplicated = all.filter(
    ({ leader, isr, replicas }) => leader !== undefined && isr.length < replicas.length,
  );
  if (leaderless.length + underReplicated.length === 0) {
    return [{ level: 'fine', text: `all ${all.length} partitions have a leader and all replicas in sync` }];
  }
  const findings: Finding[] = [];
  if (leaderless.length > 0) {
    const advice =
      'start the brokers that host them ("trunkline topics describe" lists the replicas). After a crash, two of three ' +
      'replicas suffice only if they are undamaged and ran with min.insync.replicas=2. If a broker cannot return, ' +
      '"trunkline cluster elect --unclean" elects the most complete replicas, which may lose records. With --topic, ' +
      'it also starts a partition empty on a replaced disk';
    findings.push({ level: 'broken', text: `partitions without a leader: ${topicPartitions(leaderless)}`, advice });
  }
  if (underReplicated.length > 0) {
    const advice = 'start the brokers that are missing, or wait until they have caught up';
    findings.push({
      level: 'notice',
      text: `under-replicated partitions: ${topicPartitions(underReplicated)}`,
      advice,
    });
  }
  return findings;
}

export interface IdleGroup {
  readonly group: string;
  readonly lag: number;
  /** Only for a group of the job store, which cannot be deleted. */
  readonly queue?: string;
}

/** `idle` lists the groups that have lag and no members. */
export function groupFindings(idle: readonly IdleGroup[], dead: readonly DeadLetterCount[]): readonly Finding[] {
  const open = dead.filter(({ letters, redriven }) => letters > redriven);
  return [
    ...idle.map(({ group, lag, queue }): Finding => {
      const [what, command] =
        queue === undefined
          ? ['group', shellCommand`groups delete ${group}`]
          : ['queue', shellCommand`topics delete ${queue}`];
      const advice = `start its service, or delete the ${what} if it is no longer used: trunkline ${command}`;
      return { level: 'notice', text: `group ${group} has no members and a lag of ${lag}`, advice };
    }),
    ...open.map(({ group, letters, redriven }): Finding => {
      const advice = [shellCommand`trunkline dead show ${group}`, shellCommand`trunkline dead redrive ${group}`].join(
        ', then ',
      );
      return { level: 'notice', text: `group ${group} has ${letters - redriven} dead letters`, advice };
    }),
    ...(idle.length === 0 ? [{ level: 'fine', text: 'every group with lag has members' } as const] : []),
    ...(open.length === 0 ? [{ level: 'fine', text: 'no dead letters' } as const] : []),
  ];
}

/** A queue whose workers own partitions. */
export interface PartitionQueue {
  readonly queue: string;
  readonly partitions: number;
  readonly workers: number;
}

export function workerFindings(queues: readonly PartitionQueue[]): readonly Finding[] {
  return queues
    .filter(({ workers, partitions }) => workers > partitions)
    .map(({ queue, workers, partitions }) => ({
      level: 'notice',
      text: `queue ${queue} has more workers (${workers}) than partitions (${partitions}), so some get no jobs`,
      advice: "add partitions, or on Trunkline's broker migrate the queue to the job store",
    }));
}

const LABELS: Readonly<Record<Level, string>> = { fine: 'ok    ', notice: 'notice', broken: 'BROKEN' };

export function formatFindings(findings: readonly Finding[]): string {
  return findings
    .map(({ level, text, advice }) => `${LABELS[level]}  ${text}${advice === undefined ? '' : `\n        → ${advice}`}`)
    .join('\n');
}
