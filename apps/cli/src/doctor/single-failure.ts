import {
  type Admin,
  type PartitionDescription,
  type QuorumHealth,
  type TopicDescription,
  nameOfPartition,
} from '@trunkline/kafka-client';
import { Disks } from '../cluster/disks.js';
import { DEFAULT_REPLICAS, SAFE_REPLICAS } from '../cluster/durability.js';
import { NEEDS_ALL_TOPICS, hiddenTopics } from '../cluster/hidden-topics.js';
import { counted, listed } from '../cluster/operation.js';
import { type OngoingMove, ongoingMoves } from '../cluster/partitions.js';
import { MIN_ISR } from '../cluster/topic-configs.js';
import type { Finding } from './findings.js';

type Partition = Pick<PartitionDescription, 'partition' | 'replicas' | 'isr'>;

/** The facts that decide whether a cluster tolerates the failure of any one node. */
export interface RedundancyFacts {
  /** The live brokers. */
  readonly brokers: readonly number[];
  readonly cordoned: readonly number[];
  readonly quorum: QuorumHealth;
  readonly topics: readonly {
    readonly name: string;
    readonly minIsr: number;
    readonly partitions: readonly Partition[];
  }[];
  readonly moves: readonly OngoingMove[];
  /** The topics whose replicas or configs the login may not read. */
  readonly unchecked: readonly string[];
  /** What each broker would give a new topic. */
  readonly defaults: readonly { readonly replicas: number; readonly minIsr: number }[];
}

const SAFE_VOTERS = 3;

/** Omits the cordons, moves and defaults if the login may not describe the cluster. */
export async function readRedundancy(
  admin: Admin,
  brokers: readonly number[],
  quorum: QuorumHealth,
  topics: readonly TopicDescription[],
): Promise<RedundancyFacts> {
  const names = topics.map(({ name }) => name);
  const ofTopics = names.map((name) => ({ type: 'topic', name }) as const);
  const ofBrokers = brokers.map((id) => ({ type: 'broker', name: String(id) }) as const);
  const [configs, disks, moves] = await Promise.all([
    admin.configs.describe([...ofTopics, ...ofBrokers], { names: [MIN_ISR, DEFAULT_REPLICAS] }),
    Disks.read(admin, brokers),
    ongoingMoves(admin).catch((): OngoingMove[] => []),
  ]);
  const valueOf = (type: 'topic' | 'broker', name: string, config: string): number =>
    Number(configs.get({ type, name })?.value?.get(config)?.value);
  const all = topics.map((topic) => ({ ...topic, minIsr: valueOf('topic', topic.name, MIN_ISR) }));
  const unreadable = all.filter(({ minIsr }) => Number.isNaN(minIsr)).map(({ name }) => name);
  return {
    brokers,
    cordoned: brokers.filter((id) => disks.isCordoned(id)),
    quorum,
    topics: all.filter(({ minIsr }) => !Number.isNaN(minIsr)),
    moves,
    unchecked: [...unreadable, ...(await hiddenTopics(admin, disks.topics(), names))],
    defaults: ofBrokers
      .map(({ type, name }) => ({
        replicas: valueOf(type, name, DEFAULT_REPLICAS),
        minIsr: valueOf(type, name, MIN_ISR),
      }))
      .filter(({ replicas }) => replicas > 0),
  };
}

/** Reports what the failure of one node would stop. It claims that nothing would only if everything was checked. */
export function singleFailureFindings(facts: RedundancyFacts): readonly Finding[] {
  const { brokers, quorum, unchecked, cordoned } = facts;
  if (brokers.length === 1) {
    return [{ level: 'notice', text: `broker ${brokers[0]} is the only live one, so its failure stops everything` }];
  }
  const findings = [...voterFindings(quorum), ...topicFindings(facts), ...defaultFindings(facts)];
  if (unchecked.length > 0) {
    findings.push(notice(`topics were not checked for the failure of a node: ${listed(unchecked)}`, NEEDS_ALL_TOPICS));
  }
  if (findings.length === 0 && quorum.state === 'available' && quorum.unreachable.length === 0) {
    findings.push({ level: 'fine', text: 'the quorum and every topic tolerate the failure of any one node' });
  }
  for (const id of cordoned) {
    const advice = `finish with "trunkline cluster decommission ${id}", or keep the node with --cancel`;
    findings.push(notice(`node ${id} is cordoned, so it gets no new replicas`, advice));
  }
  return findings;
}

/** Unreachable voters are the subject of `quorumFinding`. */
function voterFindings(quorum: QuorumHealth): Finding[] {
  if (quorum.state !== 'available' || quorum.voters.length >= SAFE_VOTERS) return [];
  const { voters } = quorum;
  const text = `the metadata quorum has ${counted(voters.length, 'voter')}, so the failure of node ${voters.join(' or ')} stops it`;
  return [notice(text, `give ${SAFE_VOTERS} nodes a vote with "trunkline cluster grow" or "trunkline quorum add"`)];
}

function topicFindings({ topics, moves, brokers }: RedundancyFacts): Finding[] {
  const adding = new Map(moves.map((move) => [nameOfPartition(move), move.adding.length]));
  const [tooFew, outOfSync]: [string[], string[]] = [[], []];
  for (const { name, minIsr, partitions } of topics) {
    const factorOf = ({ partition, replicas }: Partition): number =>
      replicas.length - (adding.get(nameOfPartition({ topic: name, partition })) ?? 0);
    if (partitions.some((one) => factorOf(one) <= minIsr)) tooFew.push(name);
    else if (partitions.some(({ isr }) => isr.length <= minIsr)) outOfSync.push(name);
  }
  const findings: Finding[] = [];
  const stops = 'the failure of one node stops writes to topics';
  if (tooFew.length > 0) {
    const balance = `run "trunkline cluster balance --replication-factor ${SAFE_REPLICAS}"`;
    const advice = `${brokers.length < SAFE_REPLICAS ? 'add a broker, ' : ''}${balance}, and keep ${MIN_ISR} below that`;
    findings.push(notice(`${stops} that have no more replicas than their ${MIN_ISR}: ${listed(tooFew)}`, advice));
  }
  if (outOfSync.length > 0) {
    const advice = 'stop no node until their replicas are in sync';
    findings.push(notice(`${stops} that have no spare in-sync replica: ${listed(outOfSync)}`, advice));
  }
  return findings;
}

function defaultFindings({ defaults }: RedundancyFacts): Finding[] {
  const low = defaults.find(({ replicas, minIsr }) => replicas <= minIsr);
  if (low === undefined) return [];
  const text = `new topics get ${counted(low.replicas, 'replica')} and ${MIN_ISR}=${low.minIsr}, so the failure of one node stops writes to them`;
  return [notice(text, `set ${DEFAULT_REPLICAS} above ${MIN_ISR} on every node`)];
}

function notice(text: string, advice: string): Finding {
  return { level: 'notice', text, advice };
}
