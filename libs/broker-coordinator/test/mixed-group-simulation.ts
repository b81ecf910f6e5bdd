import { invariant } from '@trunkline/kernel';
import type {
  ConsumerHeartbeatResponse,
  GroupError,
  GroupInput,
  JoinAnswer,
  SyncAnswer,
} from '@trunkline/broker-coordinator';
import { ConsumerShard, assignedIn, claim, classicAssignment, ownedIn } from './consumer-shard.js';

/** A client with at most one request in flight. Each `step` does the next thing that it or the network can do. */
abstract class Client {
  memberId = '';
  /** The partitions that it is consuming. */
  owned = new Set<string>();
  /** The coordinator has removed it, and it does not know yet. Its commits are rejected, so it counts as no owner. */
  isFenced = false;
  isRunning = true;
  protected assigned = new Set<string>();
  #next: (() => void) | 'waiting' | undefined;
  #requests = 0;

  constructor(
    protected readonly coordinator: ConsumerShard,
    readonly instanceId: string | null,
  ) {}

  step(mayRevoke: boolean): void {
    const next = this.#next;
    if (!this.isRunning) this.isRunning = true;
    else if (mayRevoke && this.isRevoking) this.owned = new Set([...this.owned].filter((at) => this.assigned.has(at)));
    else if (next === undefined) this.sendNext();
    else if (next !== 'waiting') next();
  }

  /** The request or its response is lost. */
  disconnect(): void {
    this.#requests += 1;
    this.#next = undefined;
  }

  stop(isGraceful: boolean): void {
    this.disconnect();
    this.loseAll();
    if (isGraceful && this.memberId !== '') this.leave();
    this.memberId = '';
    this.isRunning = false;
  }

  protected get isRevoking(): boolean {
    return [...this.owned].some((partition) => !this.assigned.has(partition));
  }

  protected request<Response>(
    input: (reply: (r: Response) => void) => GroupInput,
    handle: (r: Response) => void,
  ): void {
    const id = ++this.#requests;
    const built = input((response) => {
      if (id !== this.#requests) return;
      this.#next = () => {
        this.#next = undefined;
        handle(response);
      };
    });
    this.#next = () => {
      this.#next = 'waiting';
      this.coordinator.feed(built);
    };
  }

  protected receive(partitions: readonly string[]): void {
    this.assigned = new Set(partitions);
    for (const partition of partitions) this.owned.add(partition);
  }

  protected loseAll(): void {
    this.owned.clear();
    this.assigned.clear();
    this.isFenced = false;
  }

  protected abstract sendNext(): void;
  protected abstract leave(): void;
}

let consumerIds = 0;

class Consumer extends Client {
  #epoch = 0;
  #isFull = true;

  override disconnect(): void {
    super.disconnect();
    this.#isFull = true;
  }

  protected override loseAll(): void {
    super.loseAll();
    this.#epoch = 0;
  }

  protected sendNext(): void {
    const { coordinator, instanceId } = this;
    if (this.memberId === '') this.memberId = `consumer-${++consumerIds}`;
    const fields = { instanceId, ...coordinator.owning(this.owned) };
    const full = this.#isFull && { rebalanceTimeoutMs: 60_000, topicNames: ['t'] };
    const request = coordinator.heartbeatRequest(this.memberId, this.#epoch, { ...fields, ...full });
    this.request<ConsumerHeartbeatResponse>(
      (reply) => ({ kind: 'consumer-heartbeat', request, reply }),
      (response) => {
        if (response.error !== 'NONE') return this.loseAll();
        this.#epoch = response.memberEpoch;
        this.#isFull = false;
        const { assignment } = response;
        if (assignment === null) return;
        this.receive(
          assignment.flatMap(({ topicId, partitions }) => partitions.map((at) => coordinator.nameOf(topicId, at))),
        );
      },
    );
  }

  protected leave(): void {
    this.coordinator.heartbeat(this.memberId, this.instanceId === null ? -1 : -2, { instanceId: this.instanceId });
  }
}

class ClassicConsumer extends Client {
  #phase: 'join' | 'sync' | 'stable' = 'join';
  #joined: JoinAnswer | undefined;
  #partitionCount = 0;

  constructor(
    coordinator: ConsumerShard,
    instanceId: string | null,
    private readonly isCooperative: boolean,
  ) {
    super(coordinator, instanceId);
  }

  protected override loseAll(): void {
    super.loseAll();
    this.#phase = 'join';
  }

  protected sendNext(): void {
    const request = { ...claim(this.memberId, this.#joined?.generation ?? -1), instanceId: this.instanceId };
    const isLeader = this.#joined?.leader === this.memberId;
    if (this.#phase === 'stable' && isLeader && this.#partitionCount !== this.#partitions.length) this.#phase = 'join';
    if (this.#phase === 'sync') {
      const assignments = isLeader ? this.#assign() : [];
      this.request<SyncAnswer>(
        (reply) => ({ kind: 'sync', request: { ...request, protocolType: null, protocol: null, assignments }, reply }),
        ({ error, assignment }) => {
          if (error !== 'NONE') return this.#failed(error);
          this.receive(assignedIn(assignment));
          this.#phase = this.isRevoking ? 'join' : 'stable';
        },
      );
    } else if (this.#phase === 'join' && !this.isRevoking) this.#join();
    else {
      this.request<GroupError>(
        (reply) => ({ kind: 'heartbeat', request, reply }),
        (error) => error !== 'NONE' && this.#failed(error),
      );
    }
  }

  protected leave(): void {
    if (this.instanceId !== null) return;
    const members = [{ memberId: this.memberId, instanceId: null }];
    this.coordinator.feed({ kind: 'leave', request: { groupId: 'g', members }, reply: () => {} });
  }

  get #partitions(): string[] {
    return Array.from({ length: this.coordinator.topics.get('t')!.partitions.length }, (_, at) => `t${at}`);
  }

  #join(): void {
    if (!this.isCooperative) this.loseAll();
    const fields = { instanceId: this.instanceId, idRequired: true };
    const request = this.coordinator.joinRequest(this.memberId, this.owned, fields);
    this.request<JoinAnswer>(
      (reply) => ({ kind: 'join', request, reply }),
      (response) => {
        if (response.error === 'NONE' || response.error === 'MEMBER_ID_REQUIRED') this.memberId = response.memberId;
        if (response.error !== 'NONE') return this.#failed(response.error);
        this.#joined = response;
        this.#phase = 'sync';
      },
    );
  }

  /** Round-robin. A partition that another member still owns is left unassigned until the next generation. */
  #assign(): { memberId: string; assignment: Uint8Array }[] {
    const members = this.#joined!.members.toSorted((left, right) => left.memberId.localeCompare(right.memberId));
    const partitions = this.#partitions;
    if (!this.#joined!.skipAssignment) this.#partitionCount = partitions.length;
    return members.map(({ memberId }, index) => {
      const others = members.flatMap((other) => (other.memberId === memberId ? [] : ownedIn(other.metadata)));
      const mine = partitions.filter((name, at) => at % members.length === index && !others.includes(name));
      return { memberId, assignment: classicAssignment(mine) };
    });
  }

  #failed(error: GroupError): void {
    this.#phase = 'join';
    if (error === 'REBALANCE_IN_PROGRESS' || error === 'MEMBER_ID_REQUIRED') return;
    this.loseAll();
    if (error !== 'ILLEGAL_GENERATION') this.memberId = '';
  }
}

/**
 * Clients of both protocols in one group, with lost messages, crashes of clients, and crashes of the coordinator that
 * keep only a part of a decision's records. No partition may ever have two owners.
 */
export class MixedGroupSimulation {
  readonly coordinator = new ConsumerShard({ t: 6 });
  readonly clients: readonly Client[] = [
    new Consumer(this.coordinator, null),
    new Consumer(this.coordinator, null),
    new Consumer(this.coordinator, 'i1'),
    new ClassicConsumer(this.coordinator, null, true),
    new ClassicConsumer(this.coordinator, null, true),
    new ClassicConsumer(this.coordinator, null, false),
    new ClassicConsumer(this.coordinator, 'i2', false),
  ];
  /** How often the group has changed its type while it had members. */
  migrations = 0;
  #type: string | undefined;

  constructor(private readonly below: (limit: number) => number) {}

  /** Alternates between periods with and without the consumer protocol, so that the group migrates. */
  run(steps: number): void {
    for (let step = 0; step < steps; step++) {
      const first = Math.floor(step / 120) % 2 === 0 ? 3 : 0;
      const stopped = this.clients[this.below(3)]!;
      if (first > 0 && stopped.isRunning) this.#observe(() => stopped.stop(this.below(8) > 0));
      this.#observe(() => this.#act(this.clients[first + this.below(this.clients.length - first)]!));
    }
  }

  /** Runs the first `count` clients of a rotation without faults. Returns the partitions that each then owns. */
  settle(first: number, count: number): string[][] {
    const all = [...this.clients.slice(first), ...this.clients.slice(0, first)];
    this.coordinator.crashAfter = undefined;
    for (const client of all.slice(count)) this.#observe(() => client.stop(false));
    const running = all.slice(0, count);
    for (let round = 0; round < 100; round++) {
      for (const client of running) for (let step = 0; step < 3; step++) this.#observe(() => client.step(true));
      this.#observe(() => this.coordinator.advance(2_000));
    }
    return running.map(({ owned }) => [...owned]);
  }

  #act(client: Client): void {
    const { coordinator } = this;
    const draw = this.below(200);
    if (draw < 178) client.step(this.below(4) === 0);
    else if (draw < 186) coordinator.advance(this.below(15_000));
    else if (draw < 192) client.disconnect();
    else if (draw < 195) client.stop(this.below(2) === 0);
    else if (draw < 197) coordinator.crashAfter = this.below(12);
    else if (draw < 198) coordinator.restart();
    else if (draw < 199) coordinator.restartFromSnapshot();
    else coordinator.setTopic('t', coordinator.topics.get('t')!.partitions.length + 1);
  }

  #observe(action: () => void): void {
    const { coordinator, clients } = this;
    const before = coordinator.shard;
    action();
    if (coordinator.shard !== before) {
      for (const client of clients) client.disconnect();
      coordinator.advance(0);
    }
    const members = coordinator.memberIds;
    const type = members.length === 0 ? undefined : coordinator.shard.typeOf('g');
    if (type !== undefined && this.#type !== undefined && type !== this.#type) this.migrations += 1;
    this.#type = type;
    const owners = new Map<string, string>();
    for (const client of clients) {
      if (client.owned.size > 0 && !members.includes(client.memberId)) client.isFenced = true;
      for (const partition of client.isFenced ? [] : client.owned) {
        const owner = owners.get(partition);
        invariant(owner === undefined, `${partition} has one owner, not ${owner} and ${client.memberId}`);
        owners.set(partition, client.memberId);
      }
    }
  }
}
