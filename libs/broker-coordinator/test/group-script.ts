import { ZERO_UUID, invariant } from '@trunkline/kernel';
import {
  DEFAULT_GROUP_CONFIG,
  type GroupConfig,
  type GroupInput,
  type GroupRecord,
  GroupShard,
  type JoinAnswer,
  type Now,
  type SyncAnswer,
  groupRecordCodec,
} from '@trunkline/broker-coordinator';

/** The state of a scripted client. */
interface Client {
  memberId: string;
  generation: number;
  instanceId: string | null;
}

/** Maximum timer wake-ups in one `tick` command. Seven days of expiry checks need about 1,000. */
const WAKES_MAX = 5_000;

const utf8 = new TextEncoder();
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** Subscription version 0 to `topics`, as consumers write it. */
export function subscription(topics: readonly string[]): Uint8Array {
  const out: number[] = [0, 0, 0, 0, 0, topics.length];
  for (const topic of topics) out.push(0, topic.length, ...utf8.encode(topic));
  return new Uint8Array([...out, 255, 255, 255, 255]);
}

/**
 * Runs a script against one shard and builds a transcript of its responses and records.
 *
 *      config delay=3000                      sets limits and timeouts; must come first
 *      join m1 topics=a,b protocols=range     JoinGroup; also static=i1, session=…, rebalance=…, type=…, v9
 *      join-v4 m1                             JoinGroup in a version that requires a member id first
 *      sync m1 m1=0,1 m2=2                    SyncGroup; only the leader passes assignments
 *      heartbeat m1   leave m1   remove i1    remove: removes a static member by instance id
 *      commit m1 t/0=5   commit - t/0=5       "-" is a non-member, with generation -1
 *      fetch t/0   delete-offsets t/0   delete-group   delete-topic t   describe   list
 *      tick 6000                              advances time by that many ms and runs the timers that fall due
 *      restart [m1]                           a new shard replays the log; m1 is known to be dead
 *      at m1 generation=1                     sets the generation that the client claims
 *      crash m1                               the client restarts without its member id
 */
export class GroupScript {
  readonly lines: string[] = [];
  readonly log: { readonly key: Uint8Array; readonly value: Uint8Array | null }[] = [];
  readonly clients = new Map<string, Client>();
  shard: GroupShard;
  #config: GroupConfig = DEFAULT_GROUP_CONFIG;
  #nowMs = 0;
  #ids = 0;

  constructor() {
    this.shard = new GroupShard(this.#config);
    this.shard.loaded(this.now);
  }

  get now(): Now {
    return { wallMs: 1_000_000 + this.#nowMs, monotonicMs: this.#nowMs };
  }

  play(script: string): this {
    for (const line of script.split('\n').map((raw) => raw.trim())) {
      if (line === '') continue;
      this.lines.push(`> ${line}`);
      const [command = '', ...words] = line.split(/\s+/);
      this.#run(command, words);
    }
    return this;
  }

  toString(): string {
    return this.lines.join('\n');
  }

  /** Runs one input: decide, commit, replay, respond. */
  feed(input: GroupInput): readonly GroupRecord[] {
    const { records, replies } = this.shard.decide(input, this.now);
    for (const record of records) {
      this.print(`writes ${describeRecord(record)}`);
      const encoded = groupRecordCodec.encode(record);
      this.log.push(encoded);
      this.shard.replay(groupRecordCodec.decode(encoded)!);
    }
    for (const reply of replies) reply();
    return records;
  }

  print(line: string): void {
    this.lines.push(`  ${line}`);
  }

  /** Advances time, and runs each timer at its own deadline. */
  advance(ms: number): void {
    const until = this.#nowMs + ms;
    let wakes = 0;
    for (let due = this.shard.nextDueMs(); due !== undefined && due <= until; due = this.shard.nextDueMs()) {
      invariant(++wakes < WAKES_MAX, 'every wake-up of a shard makes progress');
      this.#nowMs = Math.max(this.#nowMs, due);
      const mark = this.lines.length;
      for (const input of this.shard.due(this.now)) this.feed(input);
      if (this.lines.length > mark) this.lines.splice(mark, 0, `  at ${this.#nowMs} ms`);
    }
    this.#nowMs = until;
  }

  restart(dead?: string): void {
    const deadId = dead === undefined ? undefined : this.clients.get(dead)?.memberId;
    this.shard = new GroupShard(this.#config, ({ memberId }) => memberId === deadId);
    for (const record of this.log) this.shard.replay(groupRecordCodec.decode(record)!);
    this.shard.loaded(this.now);
  }

  client(name: string): Client {
    const known = this.clients.get(name);
    if (known !== undefined) return known;
    const created: Client = { memberId: '', generation: -1, instanceId: null };
    this.clients.set(name, created);
    return created;
  }

  join(name: string, options: Record<string, string>, idRequired: boolean): void {
    const client = this.client(name);
    if (options['static'] !== undefined) client.instanceId = options['static'];
    const metadata = options['metadata'] ?? '';
    const topics = (options['topics'] ?? 't').split(',');
    const protocols = (options['protocols'] ?? 'range').split(',').map((protocol) => ({
      name: protocol,
      metadata: metadata === '' ? subscription(topics) : utf8.encode(metadata),
    }));
    const request = {
      groupId: 'g',
      memberId: options['id'] ?? client.memberId,
      instanceId: client.instanceId,
      clientId: name,
      clientHost: '/10.0.0.1',
      sessionTimeoutMs: Number(options['session'] ?? 10_000),
      rebalanceTimeoutMs: Number(options['rebalance'] ?? 60_000),
      protocolType: options['type'] ?? 'consumer',
      protocols,
      idRequired,
      mayBeToldToSkip: options['v9'] !== undefined,
      freshId: String(++this.#ids),
    };
    this.feed({ kind: 'join', request, reply: (response) => this.joined(name, response) });
  }

  joined(name: string, response: JoinAnswer): void {
    const client = this.client(name);
    if (response.error === 'MEMBER_ID_REQUIRED') client.memberId = response.memberId;
    if (response.error === 'UNKNOWN_MEMBER_ID') client.memberId = '';
    if (response.error !== 'NONE') {
      this.print(`${name} <- join ${response.error}${response.memberId === '' ? '' : ` ${response.memberId}`}`);
      return;
    }
    client.memberId = response.memberId;
    client.generation = response.generation;
    const { generation, protocol, leader, memberId, members, skipAssignment } = response;
    const all = members.map((member) => member.memberId).join(' ');
    this.print(
      `${name} <- joined as ${memberId} generation ${generation} ${protocol} leader ${leader}` +
        (all === '' ? '' : ` members ${all}`) +
        (skipAssignment ? ' skip assignment' : ''),
    );
  }

  sync(name: string, assignments: Record<string, string>): void {
    const client = this.client(name);
    const request = {
      ...this.claim(name),
      protocolType: null,
      protocol: null,
      assignments: Object.entries(assignments).map(([to, assignment]) => ({
        memberId: this.client(to).memberId,
        assignment: utf8.encode(assignment),
      })),
    };
    this.feed({ kind: 'sync', request, reply: (response) => this.synced(name, client, response) });
  }

  synced(name: string, _client: Client, { error, assignment }: SyncAnswer): void {
    this.print(`${name} <- ${error === 'NONE' ? `assignment [${text(assignment)}]` : `sync ${error}`}`);
  }

  claim(name: string): { groupId: string; generation: number; memberId: string; instanceId: string | null } {
    if (name === '-') return { groupId: 'g', generation: -1, memberId: '', instanceId: null };
    const { memberId, generation, instanceId } = this.client(name);
    return { groupId: 'g', generation, memberId, instanceId };
  }

  #run(command: string, words: readonly string[]): void {
    const [name = ''] = words;
    const options = Object.fromEntries(words.slice(1).map((word) => [...word.split('='), ''].slice(0, 2)));
    switch (command) {
      case 'config':
        return this.#configure(words);
      case 'join':
      case 'join-v4':
        return this.join(name, options, command === 'join-v4');
      case 'sync':
        return this.sync(name, options);
      case 'tick':
        return this.advance(Number(name));
      case 'restart':
        return this.restart(name);
      case 'at':
        return void Object.assign(this.client(name), { generation: Number(options['generation']) });
      case 'crash':
        return void Object.assign(this.client(name), { memberId: '', generation: -1 });
      default:
        return this.#send(command, words);
    }
  }

  #configure(words: readonly string[]): void {
    const values = Object.fromEntries(words.map((word) => word.split('=')));
    this.#config = {
      ...DEFAULT_GROUP_CONFIG,
      initialRebalanceDelayMs: Number(values['delay'] ?? 0),
      groupSizeMax: Number(values['max'] ?? 1_000),
      pendingMemberIdsMax: Number(values['pending'] ?? 1_000),
      offsetMetadataLengthMax: Number(values['metadata'] ?? 4_096),
      groupRecordBytesMax: Number(values['bytes'] ?? 16_000_000),
      groupsMax: Number(values['groups'] ?? 1_000),
      offsetsPerGroupMax: Number(values['offsets'] ?? 1_000),
    };
    this.restart();
  }

  #send(command: string, words: readonly string[]): void {
    const [name = '', ...rest] = words;
    const request = this.claim(name);
    switch (command) {
      case 'heartbeat':
        this.feed({ kind: 'heartbeat', request, reply: (error) => this.print(`${name} <- heartbeat ${error}`) });
        return;
      case 'leave':
      case 'remove': {
        const { memberId, instanceId } = command === 'leave' ? request : { memberId: '', instanceId: name };
        const leaving = { groupId: 'g', members: [{ memberId, instanceId }] };
        const reply = (response: { members: readonly { error: string }[] }): void =>
          this.print(`${name} <- ${command} ${response.members.map(({ error }) => error).join(' ')}`);
        this.feed({ kind: 'leave', request: leaving, reply });
        return;
      }
      case 'commit':
        return this.#commit(name, rest);
      default:
        return this.#query(command, words);
    }
  }

  #commit(name: string, words: readonly string[]): void {
    const offsets = words.map((word) => {
      const { topic, partition } = parseTopicPartition(word.split('=')[0]!);
      const [offset = '', metadata = ''] = word.split('=')[1]!.split(':');
      return { topic, partition, topicId: ZERO_UUID, offset: BigInt(offset), leaderEpoch: -1, metadata };
    });
    const request = { ...this.claim(name), unknownGroup: 'ILLEGAL_GENERATION' as const, retentionMs: -1, offsets };
    this.feed({
      kind: 'commit',
      request,
      reply: (response) =>
        this.print(`${name} <- commit ${response.error === 'NONE' ? response.offsets.join(' ') : response.error}`),
    });
  }

  #query(command: string, words: readonly string[]): void {
    const topicPartitions = words.map(parseTopicPartition);
    const request = { groupId: 'g' };
    switch (command) {
      case 'fetch':
        for (const { topic, partition } of topicPartitions) {
          const stored = this.shard.offset('g', topic, partition);
          this.print(
            `${topic}/${partition} = ${stored === undefined ? 'none' : `${stored.offset} ${stored.metadata}`.trim()}`,
          );
        }
        return;
      case 'delete-offsets':
        this.feed({
          kind: 'delete-offsets',
          request: { groupId: 'g', partitions: topicPartitions },
          reply: ({ error, partitions }) => this.print(`<- ${error === 'NONE' ? partitions.join(' ') : error}`),
        });
        return;
      case 'delete-group':
        this.feed({ kind: 'delete-group', request, reply: (error) => this.print(`<- ${error}`) });
        return;
      case 'delete-topic':
        this.feed({ kind: 'forget-topics', request: { ...request, topics: new Set(words) }, reply: () => {} });
        return;
      default:
        this.#show(command);
    }
  }

  #show(command: string): void {
    if (command === 'list') {
      for (const { groupId, protocolType, phase } of this.shard.list(this.now)) {
        this.print(`${groupId} ${protocolType || '-'} ${phase}`);
      }
    } else if (command === 'describe') {
      const group = this.shard.describe('g', this.now);
      this.print(
        group === undefined ? 'no such group' : `${group.phase} ${group.protocolType || '-'} ${group.protocol || '-'}`,
      );
      for (const member of group?.members ?? []) {
        this.print(`  ${member.memberId} ${member.instanceId ?? ''} [${text(member.assignment)}]`.trimEnd());
      }
    } else throw new Error(`no such command: ${command}`);
  }
}

function parseTopicPartition(word: string): { topic: string; partition: number } {
  const [topic = '', partition = '0'] = word.split('/');
  return { topic, partition: Number(partition) };
}

export function describeRecord(record: GroupRecord): string {
  if (record.kind === 'offset') {
    const { topic, partition, value } = record;
    return `offset ${topic}/${partition} ${value === null ? 'deleted' : `= ${value.offset} ${value.metadata}`.trim()}`;
  }
  if (record.kind !== 'group') return `${record.kind}${record.value === null ? ' deleted' : ''}`;
  if (record.value === null) return 'group deleted';
  const { generation, protocol, leader, members } = record.value;
  if (members.length === 0) return `group generation ${generation} empty`;
  const all = members.map(({ memberId, assignment }) => `${memberId}=[${text(assignment)}]`).join(' ');
  return `group generation ${generation} ${protocol} leader ${leader} ${all}`;
}

/** Plays a script from the beginning and gives its transcript. */
export function play(script: string): string {
  return new GroupScript().play(script).toString();
}
