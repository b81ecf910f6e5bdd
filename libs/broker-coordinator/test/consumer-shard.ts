import type { Uuid } from '@trunkline/kernel';
import {
  type AssignableTopic,
  type ConsumerGroupConfig,
  type ConsumerHeartbeatRequest,
  type ConsumerHeartbeatResponse,
  DEFAULT_CONSUMER_GROUP_CONFIG,
  DEFAULT_GROUP_CONFIG,
  type GroupEnvironment,
  type GroupError,
  type GroupInput,
  type GroupRecord,
  GroupShard,
  type JoinRequest,
  type Now,
  type ShardRecord,
  groupRecordCodec,
} from '@trunkline/broker-coordinator';
import { decodeAssignment, decodeSubscription, encodeAssignment, encodeSubscription } from '@trunkline/kafka-protocol';

export const SESSION_MS = 45_000;
export const REBALANCE_MS = 60_000;

/** A shard with one group `g`, its log, its topics and a clock. Tests name a partition by topic and index, as `t0`. */
export class ConsumerShard {
  shard!: GroupShard;
  log: ShardRecord[] = [];
  consumer: ConsumerGroupConfig = DEFAULT_CONSUMER_GROUP_CONFIG;
  /** If set, the next decision that writes records keeps only this many, sends no response, and the shard restarts. */
  crashAfter: number | undefined;
  readonly topics = new Map<string, AssignableTopic>();
  readonly #topicNames = new Map<Uuid, string>();
  #version = 0;
  #nowMs = 0;
  #ids = 0;

  constructor(topics: Readonly<Record<string, number>> = { t: 4 }) {
    for (const [name, count] of Object.entries(topics)) this.setTopic(name, count);
    this.restart();
  }

  get now(): Now {
    return { wallMs: 1_000_000 + this.#nowMs, monotonicMs: this.#nowMs };
  }

  /** Creates or grows a topic with a one-letter name. A count of 0 deletes it. */
  setTopic(name: string, length: number): void {
    this.#version += 1;
    const id = this.topics.get(name)?.id ?? (`${String(this.#version).padStart(21, 'B')}A` as Uuid);
    this.#topicNames.set(id, name);
    if (length === 0) this.topics.delete(name);
    else this.topics.set(name, { id, name, partitions: { length } });
  }

  restart(deadId?: string): void {
    const environment: GroupEnvironment = {
      topics: () => ({
        version: this.#version,
        byName: (name) => this.topics.get(name),
        byId: (id) => [...this.topics.values()].find((topic) => topic.id === id),
      }),
      groupConfig: (_groupId, name) => (name === 'consumer.session.timeout.ms' ? String(SESSION_MS) : '5000'),
      admits: () => true,
    };
    const config = { ...DEFAULT_GROUP_CONFIG, consumer: this.consumer };
    this.shard = new GroupShard(config, ({ memberId }) => memberId === deadId, environment);
    for (const record of this.log) this.shard.replay(groupRecordCodec.decode(record)!);
    this.shard.loaded(this.now);
  }

  /** Replaces the log with a snapshot, and restarts. */
  restartFromSnapshot(): void {
    this.log = Array.from(this.shard.snapshot(), (record) => groupRecordCodec.encode(record));
    this.restart();
  }

  feed(input: GroupInput): readonly GroupRecord[] {
    const { records, replies } = this.shard.decide(input, this.now);
    const kept = records.length === 0 ? undefined : this.crashAfter;
    for (const record of records.slice(0, kept)) this.log.push(groupRecordCodec.encode(record));
    if (kept !== undefined) {
      this.crashAfter = undefined;
      this.restart();
      return records;
    }
    for (const record of records) this.shard.replay(record);
    for (const reply of replies) reply();
    return records;
  }

  /** Returns the response, or undefined if the request is parked or the shard has crashed. */
  send<Response>(input: (reply: (response: Response) => void) => GroupInput): Response | undefined {
    let result: Response | undefined;
    this.feed(input((response) => (result = response)));
    return result;
  }

  advance(ms: number): void {
    const until = this.#nowMs + ms;
    for (let due = this.shard.nextDueMs(); due !== undefined && due <= until; due = this.shard.nextDueMs()) {
      this.#nowMs = Math.max(this.#nowMs, due);
      for (const input of this.shard.due(this.now)) this.feed(input);
    }
    this.#nowMs = until;
  }

  heartbeatRequest(memberId: string, memberEpoch: number, fields: Partial<ConsumerHeartbeatRequest> = {}) {
    const unchanged = { rebalanceTimeoutMs: -1, topicNames: null, owned: null };
    const joining = { rebalanceTimeoutMs: REBALANCE_MS, topicNames: ['t'], owned: [] };
    const identity = { groupId: 'g', memberId, memberEpoch, instanceId: null, rackId: null };
    const rest = { clientId: 'client', clientHost: '/10.0.0.1', regex: null, assignor: null };
    return { ...identity, ...rest, ...(memberEpoch === 0 ? joining : unchanged), ...fields };
  }

  /** Sends a ConsumerGroupHeartbeat, and returns its error, or its epoch and assignment as `2 [t0 t1]`. */
  heartbeat(memberId: string, epoch: number, fields: Partial<ConsumerHeartbeatRequest> = {}): string | undefined {
    const request = this.heartbeatRequest(memberId, epoch, fields);
    const response = this.send<ConsumerHeartbeatResponse>((reply) => ({ kind: 'consumer-heartbeat', request, reply }));
    if (response?.error !== 'NONE') return response?.error;
    const { memberEpoch, assignment } = response;
    const named = assignment?.flatMap(({ topicId, partitions }) => partitions.map((at) => this.nameOf(topicId, at)));
    return named === undefined ? String(memberEpoch) : `${memberEpoch} [${named.toSorted().join(' ')}]`;
  }

  nameOf(topicId: Uuid, partition: number): string {
    return `${this.#topicNames.get(topicId)}${partition}`;
  }

  /** The `owned` field of a heartbeat. */
  owning(partitions: Iterable<string>): Pick<ConsumerHeartbeatRequest, 'owned'> {
    const known = byTopic(partitions).filter(({ topic }) => this.topics.has(topic));
    return {
      owned: known.map(({ topic, partitions: all }) => ({ topicId: this.topics.get(topic)!.id, partitions: all })),
    };
  }

  joinRequest(memberId: string, owned: Iterable<string> = [], fields: Partial<JoinRequest> = {}): JoinRequest {
    const metadata = encodeSubscription(1, { topics: ['t'], userData: null, ownedPartitions: byTopic(owned) });
    return {
      groupId: 'g',
      memberId,
      instanceId: null,
      clientId: 'classic',
      clientHost: '/10.0.0.2',
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata }],
      idRequired: false,
      mayBeToldToSkip: true,
      freshId: String(++this.#ids),
      ...fields,
    };
  }

  commit(memberId: string, generation: number, partition: string, isTransactional = false): GroupError | undefined {
    const { id: topicId, name: topic } = this.topics.get(partition[0]!)!;
    const offsets = [
      { topic, topicId, partition: Number(partition.slice(1)), offset: 5n, leaderEpoch: -1, metadata: '' },
    ];
    const request = {
      ...claim(memberId, generation),
      unknownGroup: 'GROUP_ID_NOT_FOUND' as const,
      retentionMs: -1,
      offsets,
      ...(isTransactional && { transaction: { producer: { producerId: 1n, producerEpoch: 0 } } }),
    };
    return this.send<{ error: GroupError }>((reply) => ({ kind: 'commit', request, reply }))?.error;
  }

  /** The ids of the group's members, whatever its type. */
  get memberIds(): readonly string[] {
    const group = this.shard.consumerGroups.describe('g') ?? this.shard.describe('g', this.now);
    return group?.members.map(({ memberId }) => memberId) ?? [];
  }

  /** The group's type and state, as ListGroups reports them. */
  get listed(): string {
    return this.shard
      .list(this.now)
      .map(({ type = 'classic', phase, state = phase }) => `${type} ${state}`)
      .join();
  }
}

export function claim(memberId: string, generation: number) {
  return { groupId: 'g', memberId, generation, instanceId: null };
}

export function classicAssignment(partitions: Iterable<string>, userData: Uint8Array | null = null): Uint8Array {
  return encodeAssignment(1, { assignedPartitions: byTopic(partitions), userData });
}

export function assignedIn(assignment: Uint8Array): string[] {
  return assignment.byteLength === 0 ? [] : namesOf(decodeAssignment(assignment).assignedPartitions);
}

export function ownedIn(subscription: Uint8Array): string[] {
  return namesOf(decodeSubscription(subscription).ownedPartitions);
}

function namesOf(topics: readonly { topic: string; partitions: readonly number[] }[]): string[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((index) => `${topic}${index}`));
}

function byTopic(partitions: Iterable<string>): { topic: string; partitions: number[] }[] {
  const topics = new Map<string, number[]>();
  for (const name of partitions) topics.set(name[0]!, [...(topics.get(name[0]!) ?? []), Number(name.slice(1))]);
  return Array.from(topics, ([topic, all]) => ({ topic, partitions: all }));
}
