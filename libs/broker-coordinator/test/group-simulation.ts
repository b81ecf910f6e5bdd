import { ApiError, ZERO_UUID, asError, silentLogger } from '@trunkline/kernel';
import {
  type CommitAnswer,
  DEFAULT_GROUP_CONFIG,
  DEFAULT_SHARD_RUNTIME_CONFIG,
  type GroupError,
  type GroupInput,
  type GroupRecord,
  GroupShard,
  type JoinAnswer,
  type LeaveAnswer,
  ShardRuntime,
  type SyncAnswer,
  groupRecordCodec,
} from '@trunkline/broker-coordinator';
import { ManualClock } from '@trunkline/test-support';
import { subscription } from './group-script.js';
import { type Claim, GroupInvariants } from './group-invariants.js';
import { MemoryShardLog } from './memory-shard-log.js';

export const PARTITIONS = 6;
const GROUP = 'g';

/** Runs the pending promise callbacks. */
async function settle(): Promise<void> {
  for (let round = 0; round < 24; round++) await Promise.resolve();
}

/** A simulated consumer. It joins, syncs, sends heartbeats and commits, and trusts every response. */
export class Client {
  state: 'out' | 'joined' | 'stable' = 'out';
  claim: Claim;
  /** The members to assign partitions to. Empty unless this client is the leader. */
  members: readonly string[] = [];
  assigned: readonly number[] = [];
  waiting = false;
  /** Incremented on each restart, so that responses to an earlier incarnation are ignored. */
  incarnation = 0;

  constructor(
    readonly name: string,
    readonly instanceId: string | null,
  ) {
    this.claim = { generation: -1, memberId: '', instanceId };
  }

  /** Restarts the client without any state. */
  restart(): void {
    this.incarnation += 1;
    this.waiting = false;
    this.forget();
  }

  forget(): void {
    this.state = 'out';
    this.assigned = [];
    this.claim = { generation: -1, memberId: '', instanceId: this.instanceId };
  }

  rejoin(): void {
    this.state = 'out';
    this.assigned = [];
  }
}

/**
 * Simulates a shard, its clients, and a log that can stall, fail and lose uncommitted records. Actions run one at a
 * time and are checked against {@link GroupInvariants}.
 */
export class GroupSimulation {
  readonly clock = new ManualClock();
  readonly log = new MemoryShardLog();
  readonly invariants = new GroupInvariants();
  readonly clients: readonly Client[] = [
    new Client('d1', null),
    new Client('d2', null),
    new Client('s1', 'i1'),
    new Client('s2', 'i2'),
  ];
  readonly oldClaims: Claim[] = [];
  /** The invariant violations that were found while responses were handled. */
  readonly violations: Error[] = [];
  runtime = this.#createRuntime();
  #ids = 0;
  #commits = 0;

  #createRuntime(): ShardRuntime<GroupInput, GroupRecord, GroupShard> {
    return new ShardRuntime({
      name: 'shard',
      config: { ...DEFAULT_SHARD_RUNTIME_CONFIG, snapshotBytesMin: 2_000 },
      clock: this.clock,
      logger: silentLogger,
      log: this.log,
      codec: groupRecordCodec,
      create: () => new GroupShard(DEFAULT_GROUP_CONFIG),
    });
  }

  async start(): Promise<this> {
    await this.runtime.load();
    return this;
  }

  async advance(ms: number): Promise<void> {
    this.clock.advance(ms);
    await settle();
  }

  /** Commits the oldest pending append. */
  async commitAppend(): Promise<void> {
    if (this.log.waiting.length > 0) this.log.commit();
    await settle();
  }

  async failAppend(): Promise<void> {
    if (this.log.waiting.length > 0) this.log.fail(new ApiError('KAFKA_STORAGE_ERROR', 'planned'));
    this.invariants.restarted();
    await settle();
  }

  /** Restarts the broker. The first `kept` uncommitted records survive in the log. */
  async restart(kept: number): Promise<void> {
    this.runtime.close();
    const uncommitted = this.log.waiting.reduce((sum, { records }) => sum + records.length, 0);
    this.log.records.splice(this.log.records.length - uncommitted + Math.min(kept, uncommitted));
    this.log.waiting.length = 0;
    this.invariants.restarted();
    this.runtime = this.#createRuntime();
    await this.runtime.load();
    await settle();
  }

  /** Sends the client's next request. */
  async step(client: Client, choice: number): Promise<void> {
    if (client.waiting) return;
    if (client.state === 'out') this.#join(client);
    else if (client.state === 'joined') this.#sync(client);
    else if (client.state === 'stable' && choice % 2 === 0) this.#commit(client, client.claim, client.assigned);
    else if (client.state === 'stable') this.#heartbeat(client);
    await settle();
  }

  async leave(client: Client): Promise<void> {
    if (client.waiting || client.state !== 'stable') return;
    const { claim } = client;
    const { memberId, instanceId } = claim;
    this.#send<LeaveAnswer>(
      client,
      (reply) => ({ kind: 'leave', request: { groupId: GROUP, members: [{ memberId, instanceId }] }, reply }),
      ({ members }) => {
        if (members[0]?.error === 'NONE') this.invariants.left(memberId);
        client.forget();
      },
    );
    await settle();
  }

  async crash(client: Client): Promise<void> {
    this.oldClaims.push(client.claim);
    client.restart();
    await settle();
  }

  /** Sends a commit from a former member that does not know it was removed. */
  async zombie(which: number): Promise<void> {
    const claim = this.oldClaims.at(-1 - (which % Math.max(1, this.oldClaims.length)));
    if (claim === undefined || claim.generation < 0) return;
    this.#commit(undefined, claim, [which % PARTITIONS]);
    await settle();
  }

  #join(client: Client): void {
    const request = {
      groupId: GROUP,
      memberId: client.claim.memberId,
      instanceId: client.instanceId,
      clientId: client.name,
      clientHost: '/127.0.0.1',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 20_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: subscription(['t']) }],
      idRequired: true,
      mayBeToldToSkip: true,
      freshId: String(++this.#ids),
    };
    this.#send<JoinAnswer>(
      client,
      (reply) => ({ kind: 'join', request, reply }),
      (response) => this.#joined(client, response),
    );
  }

  #joined(client: Client, response: JoinAnswer): void {
    if (response.error === 'MEMBER_ID_REQUIRED') client.claim = { ...client.claim, memberId: response.memberId };
    else if (response.error !== 'NONE') this.#onError(client, response.error);
    else {
      this.oldClaims.push(client.claim);
      client.claim = { ...client.claim, generation: response.generation, memberId: response.memberId };
      client.members = response.skipAssignment ? [] : response.members.map(({ memberId }) => memberId);
      client.state = 'joined';
      this.invariants.joined(client.claim);
    }
  }

  #sync(client: Client): void {
    const { claim, members } = client;
    const syncId = ++this.#ids;
    const shares = members.map((_, at) =>
      Array.from({ length: PARTITIONS }, (_none, p) => p).filter((p) => p % members.length === at),
    );
    const assignments = members.map((memberId, at) => ({
      memberId,
      assignment: new TextEncoder().encode(JSON.stringify({ syncId, partitions: shares[at] })),
    }));
    const request = { groupId: GROUP, ...claim, protocolType: 'consumer', protocol: 'range', assignments };
    this.#send<SyncAnswer>(
      client,
      (reply) => ({ kind: 'sync', request, reply }),
      ({ error, assignment }) => {
        if (error !== 'NONE') return this.#onError(client, error);
        const text = new TextDecoder().decode(assignment);
        client.assigned = this.invariants.assigned(claim, text === '' ? undefined : JSON.parse(text));
        client.state = 'stable';
      },
    );
  }

  #heartbeat(client: Client): void {
    this.#send<GroupError>(
      client,
      (reply) => ({ kind: 'heartbeat', request: { groupId: GROUP, ...client.claim }, reply }),
      (error) => {
        if (error !== 'NONE') this.#onError(client, error);
      },
    );
  }

  #commit(client: Client | undefined, claim: Claim, partitions: readonly number[]): void {
    if (partitions.length === 0) return;
    const number = ++this.#commits;
    const offsets = partitions.map((partition) => ({
      topic: 't',
      topicId: ZERO_UUID,
      partition,
      offset: BigInt(number),
      leaderEpoch: -1,
      metadata: '',
    }));
    const attempt = this.invariants.commits(claim, number, partitions);
    const request = { groupId: GROUP, ...claim, unknownGroup: 'ILLEGAL_GENERATION' as const, retentionMs: -1, offsets };
    this.#send<CommitAnswer>(
      client,
      (reply) => ({ kind: 'commit', request, reply }),
      ({ error }) => {
        if (error === 'NONE') attempt.accepted();
        else if (client !== undefined) this.#onError(client, error);
      },
    );
  }

  #onError(client: Client, error: GroupError): void {
    const isUnknown = error === 'UNKNOWN_MEMBER_ID' || error === 'FENCED_INSTANCE_ID';
    if (isUnknown) client.forget();
    else client.rejoin();
  }

  /** Sends a request. Its response is also checked if there is no client. */
  #send<Result>(
    client: Client | undefined,
    createInput: (reply: (response: Result) => void) => GroupInput,
    onResponse: (response: Result) => void,
  ): void {
    const incarnation = client?.incarnation;
    const isMine = (): boolean => client === undefined || client.incarnation === incarnation;
    if (client !== undefined) client.waiting = true;
    this.runtime.submit<Result>(createInput).then(
      (response) => {
        if (!isMine()) return;
        if (client !== undefined) client.waiting = false;
        this.#collectViolations(() => onResponse(response));
      },
      (reason: unknown) => {
        if (!(reason instanceof ApiError)) throw reason;
        if (!isMine() || client === undefined) return;
        client.waiting = false;
        client.rejoin();
      },
    );
  }

  #collectViolations(take: () => void): void {
    try {
      take();
    } catch (reason) {
      this.violations.push(asError(reason));
    }
  }

  /** Stops injecting faults and runs all clients. Resolves to whether they reach one stable generation in time. */
  async stabilise(): Promise<boolean> {
    this.log.held = false;
    while (this.log.waiting.length > 0) await this.commitAppend();
    for (let second = 0; second < 120; second++) {
      for (const client of this.clients) for (let round = 0; round < 3; round++) await this.step(client, 1);
      await this.advance(1_000);
      if (this.#isSettled()) return true;
    }
    return false;
  }

  #isSettled(): boolean {
    const owned = this.clients.flatMap(({ assigned }) => assigned);
    return (
      this.clients.every(
        ({ state, claim }) => state === 'stable' && claim.generation === this.clients[0]!.claim.generation,
      ) &&
      owned.length === PARTITIONS &&
      new Set(owned).size === PARTITIONS
    );
  }

  /** What is committed now, by partition. */
  committed(): ReadonlyMap<number, number> {
    const offsets = this.runtime.machine.offsets(GROUP).get('t');
    return new Map([...(offsets ?? [])].map(([partition, { offset }]) => [partition, Number(offset)]));
  }
}
