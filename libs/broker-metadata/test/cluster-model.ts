import { ApiError, invariant, type Decision, type NodeId, type Uuid } from '@trunkline/kernel';
import { SimRandom } from '@trunkline/test-support';
import { BrokerLiveness } from '../src/controller/nodes/broker-liveness.js';
import { topicConfigText } from '../src/config/effective.js';
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from '../src/image/image.js';
import type { MetadataRecord, PartitionChangeRecord } from '../src/records.js';
import { ControllerFixture, newTopic, registration, staticConfig } from './fixture.js';
import { LIVENESS } from './play-cluster.js';

/** The real state of a broker's process and disk, which may differ from the controller's view. */
interface Machine {
  readonly id: NodeId;
  /** The current broker epoch. Undefined if the broker is down or not registered yet. */
  epoch: bigint | undefined;
  /** The broker epoch of the previous run. */
  lastEpoch: bigint;
  /** The epoch that it would present as proof of a clean shutdown at its next start. */
  cleanEpoch: bigint;
  directory: Uuid;
}

/** How many committed records of each partition a replica has. */
type Held = Map<NodeId, number>;

const BROKERS = [1, 2, 3, 4] as NodeId[];
const STATICS = staticConfig({ 'min.insync.replicas': '2' });

/**
 * Runs a controller against brokers that start, stop, and lose power and disks. Unlike the controller, the model knows
 * which records were committed and which replicas have them. A cleanly elected leader must have all of them.
 */
export class ClusterModel {
  readonly fixture: ControllerFixture;
  readonly counts = { writes: 0, elections: 0, unclean: 0, refused: 0 };
  readonly #random: SimRandom;
  readonly #machines = new Map<NodeId, Machine>();
  readonly #committed = new Map<string, number>();
  readonly #held = new Map<string, Held>();
  readonly #lastEpochs = new Map<string, readonly [number, number]>();
  #liveness = new BrokerLiveness(LIVENESS);
  /** The ISR that is being proposed. If the change completes a reassignment, any of its members may become leader. */
  #joining: readonly NodeId[] = [];
  #nowMs = 0;
  #topics = 0;

  constructor(seed: number) {
    this.#random = new SimRandom(seed);
    this.fixture = new ControllerFixture(seed, STATICS);
    for (const id of BROKERS) {
      const machine = { id, epoch: undefined, lastEpoch: 0n, cleanEpoch: -1n, directory: this.fixture.random.uuid() };
      this.#machines.set(id, machine);
      this.#start(machine);
    }
  }

  /** Runs one random event. */
  step(): void {
    this.#nowMs += this.#random.below(400);
    const machine = this.#pick([...this.#machines.values()]);
    const events: readonly (readonly [number, () => void])[] = [
      [20, () => this.#heartbeat(machine, false)],
      [4, () => this.#heartbeat(machine, true)],
      [5, () => this.#start(machine)],
      [5, () => this.#die(machine)],
      [8, () => this.#commit(this.fixture.controller.fenceExpiredBrokers(this.#liveness, this.#nowMs))],
      [20, () => this.#write()],
      [15, () => this.#propose()],
      [3, () => this.#create()],
      [4, () => this.#reassign()],
      [2, () => this.#commit(this.fixture.controller.balanceLeaders())],
      [2, () => this.#elect()],
      [2, () => this.#setMinIsr()],
      [1, () => this.#takeover()],
      [1, () => this.#forgetBroker(machine)],
    ];
    let chance = this.#random.below(events.reduce((sum, [weight]) => sum + weight, 0));
    const event = events.find(([weight]) => (chance -= weight) < 0);
    try {
      event?.[1]();
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      this.counts.refused += 1;
    }
  }

  /** Restarts every broker, and checks that all replicas get back in sync. */
  stabilise(): void {
    for (let round = 0; round < 3; round++) {
      this.#nowMs += 10_000;
      this.#commit(this.fixture.controller.fenceExpiredBrokers(this.#liveness, this.#nowMs));
      for (const machine of this.#machines.values()) {
        if (machine.epoch === undefined) this.#start(machine);
        this.#heartbeat(machine, false);
        this.#heartbeat(machine, false);
      }
      this.#commit(this.fixture.controller.electUncleanLeaders());
      const everything = [...this.fixture.image.topics].map(({ name, partitions }) => {
        return { topic: name, partitions: partitions.map(({ index }) => index) };
      });
      this.#commit(this.fixture.controller.electLeaders({ type: 'unclean', partitions: everything }));
      for (const [topic, partition] of this.#partitions()) this.#propose(topic, partition, partition.replicas);
    }
    this.#commit(this.fixture.controller.balanceLeaders());
    for (const [topic, partition] of this.#partitions()) {
      const { isr, replicas, leader, addingReplicas, removingReplicas, elr } = partition;
      const where = `${topic.name}-${partition.index}`;
      invariant(
        isr.length === replicas.length && elr.length === 0,
        `${where}: all replicas are in sync once faults stop`,
      );
      invariant(leader === replicas[0], `${where}: the preferred replica leads once faults stop`);
      invariant(
        addingReplicas.length + removingReplicas.length === 0,
        `${where}: the reassignment completes once faults stop`,
      );
    }
  }

  #start(machine: Machine): void {
    if (machine.epoch !== undefined) return;
    const { controller, random } = this.fixture;
    const request = {
      ...registration(machine.id, random, machine.id % 2 === 0 ? 'even' : 'odd'),
      logDirs: [machine.directory],
      previousBrokerEpoch: machine.cleanEpoch,
      heartbeats: true,
    };
    const context = { liveness: this.#liveness, nowMs: this.#nowMs };
    const { brokerEpoch } = this.#commit(controller.registerBroker(request, context));
    machine.epoch = brokerEpoch;
    machine.cleanEpoch = -1n;
    this.#check();
  }

  #heartbeat(machine: Machine, wantShutDown: boolean): void {
    if (machine.epoch === undefined) return;
    const beat = {
      brokerId: machine.id,
      brokerEpoch: machine.epoch,
      currentMetadataOffset: this.fixture.records.length - 1,
      wantFence: false,
      wantShutDown,
      offlineLogDirs: [],
    };
    try {
      const response = this.#commit(this.fixture.controller.brokerHeartbeat(beat, this.#liveness, this.#nowMs));
      if (!response.shouldShutDown) return;
      machine.cleanEpoch = wantShutDown ? machine.epoch : -1n;
      machine.epoch = undefined;
    } catch (reason) {
      machine.epoch = undefined; // Its registration is stale, so it restarts.
      throw reason;
    }
  }

  /** Kills a broker. It may also lose its latest records in a power failure, or its entire disk. */
  #die(machine: Machine): void {
    if (machine.epoch === undefined) return;
    machine.lastEpoch = machine.epoch;
    machine.epoch = undefined;
    if (this.#random.below(2) === 0) this.#liveness.lost(machine.id, this.#nowMs);
    const kind = this.#random.below(4);
    if (kind === 3) machine.directory = this.fixture.random.uuid();
    if (kind < 2) return;
    for (const held of this.#held.values()) {
      const had = held.get(machine.id) ?? 0;
      if (had > 0) held.set(machine.id, kind === 3 ? 0 : this.#random.below(had + 1));
    }
  }

  /** Appends one record to each partition. It is committed if the ISR is large enough and all its members are up. */
  #write(): void {
    for (const [topic, partition] of this.#partitions()) {
      const { isr, leader } = partition;
      if (leader === -1 || isr.length < this.#minIsr(topic, partition) || !isr.every((id) => this.#isUp(id))) continue;
      const key = keyOf(topic, partition);
      const committed = (this.#committed.get(key) ?? 0) + 1;
      this.#committed.set(key, committed);
      for (const id of isr) this.#heldOf(key).set(id, committed);
      this.counts.writes += 1;
    }
  }

  /** Makes a leader propose an ISR of live replicas that have caught up with it. */
  #propose(topic?: TopicImage, partition?: PartitionImage, wanted?: readonly NodeId[]): void {
    const found = topic && partition ? ([topic, partition] as const) : this.#pick(this.#partitions());
    if (found === undefined) return;
    const [itsTopic, now] = found;
    const leader = this.#machines.get(now.leader);
    if (leader?.epoch === undefined || !this.#isUp(now.leader)) return;
    const isIn = (id: NodeId): boolean => wanted?.includes(id) ?? this.#random.below(3) > 0;
    const members = now.replicas.filter((id) => id === now.leader || (this.#isUp(id) && isIn(id)));
    const key = keyOf(itsTopic, now);
    // A member that caught up before it crashed, and whose restart the leader has not seen.
    const stale = wanted === undefined && this.#random.below(4) === 0 ? this.#pick(members) : undefined;
    const epochOf = (id: NodeId): bigint => {
      const machine = this.#machines.get(id);
      return (id === stale ? machine?.lastEpoch : machine?.epoch) ?? -1n;
    };
    const decision = this.fixture.controller.alterPartitions({
      brokerId: leader.id,
      brokerEpoch: leader.epoch,
      topics: [
        {
          topicId: itsTopic.id,
          partitions: [
            {
              partitionIndex: now.index,
              leaderEpoch: now.leaderEpoch,
              partitionEpoch: now.partitionEpoch - (wanted === undefined && this.#random.below(10) === 0 ? 1 : 0),
              newIsr: members.map((brokerId) => ({
                brokerId,
                brokerEpoch: epochOf(brokerId),
              })),
              leaderRecoveryState: 0,
            },
          ],
        },
      ],
    });
    const isDone = decision.records.length > 0;
    for (const id of members) {
      if (isDone && id !== stale && !now.isr.includes(id))
        this.#heldOf(key).set(id, this.#heldOf(key).get(now.leader) ?? 0);
    }
    this.#joining = members;
    this.#commit(decision);
    this.#joining = [];
  }

  #create(): void {
    this.#topics += 1;
    const wanted = newTopic(`t${this.#topics}`, {
      partitionCount: 1 + this.#random.below(2),
      replicationFactor: 1 + this.#random.below(3),
      configs:
        this.#random.below(4) === 0 ? [{ name: 'min.insync.replicas', value: String(1 + this.#random.below(3)) }] : [],
    });
    this.#commit(this.fixture.controller.createTopics([wanted]));
  }

  #reassign(): void {
    const found = this.#pick(this.#partitions());
    if (found === undefined) return;
    const [topic, partition] = found;
    const start = this.#random.below(BROKERS.length);
    const count = 1 + this.#random.below(3);
    const target = Array.from({ length: count }, (_, entry) => BROKERS[(start + entry) % BROKERS.length] ?? 1);
    const replicas = this.#random.below(3) === 0 ? null : target;
    this.#commit(
      this.fixture.controller.alterReassignments({
        allowReplicationFactorChange: true,
        topics: [{ topic: topic.name, partitions: [{ partitionIndex: partition.index, replicas }] }],
      }),
    );
  }

  #elect(): void {
    const type = this.#random.below(6) === 0 ? 'unclean' : 'preferred';
    this.#commit(this.fixture.controller.electLeaders({ type, partitions: undefined }));
  }

  #setMinIsr(): void {
    const topic = this.#pick([...this.fixture.image.topics]);
    const resource = topic && this.#random.below(2) === 0 ? { type: 2 as const, name: topic.name } : undefined;
    const changes = [{ name: 'min.insync.replicas', operation: 'set' as const, value: `${1 + this.#random.below(3)}` }];
    this.#commit(
      this.fixture.controller.alterConfigs([
        { resource: resource ?? { type: 4, name: '' }, mode: 'incremental', changes },
      ]),
    );
  }

  #takeover(): void {
    const unfenced = [...this.fixture.image.brokers.values()].filter(({ fenced }) => !fenced);
    this.#liveness = new BrokerLiveness(
      LIVENESS,
      unfenced.map(({ id }) => id),
      this.#nowMs,
    );
  }

  #forgetBroker(machine: Machine): void {
    if (machine.epoch === undefined) this.#commit(this.fixture.controller.unregisterBroker(machine.id));
  }

  #commit<Response>(decision: Decision<MetadataRecord, Response>): Response {
    const before = this.fixture.image;
    const response = this.fixture.commit(decision);
    for (const record of decision.records) if (record.kind === 'partition-change') this.#note(record, before);
    if (before !== this.fixture.image) this.#check();
    return response;
  }

  /** After an unclean election, only the new leader's records count as committed. */
  #note({ topicId, partitionId, leader }: PartitionChangeRecord, before: MetadataImage): void {
    const key = `${topicId}:${partitionId}`;
    const partition = before.topics.byId(topicId)?.partitions[partitionId];
    invariant(partition !== undefined, 'a partition exists before it changes');
    if (leader === undefined || leader === -1 || leader === partition.leader) return;
    this.counts.elections += 1;
    if ([...partition.isr, ...partition.elr, ...this.#joining].includes(leader)) return;
    const after = this.fixture.image.topics.byId(topicId)?.partitions[partitionId];
    invariant(after?.leaderRecoveryState === 1, `${key}: an uncleanly elected leader is marked as recovering`);
    this.counts.unclean += 1;
    const kept = this.#heldOf(key).get(leader) ?? 0;
    this.#committed.set(key, Math.min(kept, this.#committed.get(key) ?? 0));
    for (const [id, held] of this.#heldOf(key)) this.#heldOf(key).set(id, Math.min(held, kept));
  }

  #check(): void {
    for (const [topic, partition] of this.#partitions()) {
      const where = `${topic.name}-${partition.index}: `;
      const key = keyOf(topic, partition);
      this.#checkSets(where, topic, partition);
      this.#checkEpochs(where, key, partition);
      for (const id of this.#heldOf(key).keys()) if (!partition.replicas.includes(id)) this.#heldOf(key).delete(id);
      const committed = this.#committed.get(key) ?? 0;
      const lacks = [...partition.isr, ...partition.elr].filter(
        (id) => this.#isUp(id) && (this.#heldOf(key).get(id) ?? 0) < committed,
      );
      invariant(lacks.length === 0, `${where}every ISR and ELR member has all committed records`);
    }
  }

  #checkSets(where: string, topic: TopicImage, partition: PartitionImage): void {
    const { replicas, isr, elr, leader, lastKnownElr, addingReplicas, removingReplicas, directories } = partition;
    const isIn = (id: NodeId): boolean => replicas.includes(id);
    invariant(
      leader === -1 ? isr.length === 0 : isr.includes(leader),
      `${where}the leader is in the ISR, or both are none`,
    );
    invariant(new Set(isr).size === isr.length && isr.every(isIn), `${where}the ISR holds replicas, each once`);
    invariant(
      elr.every((id) => isIn(id) && !isr.includes(id)),
      `${where}the ELR holds only replicas outside the ISR`,
    );
    invariant(
      isr.every((id) => this.#isActive(id)),
      `${where}no fenced or stopping broker is in the ISR`,
    );
    const minIsr = this.#minIsr(topic, partition);
    invariant(isr.length < minIsr || elr.length === 0, `${where}the ELR is empty if the ISR is large enough to commit`);
    invariant(
      leader === -1 ? lastKnownElr.length > 0 : (lastKnownElr[0] ?? leader) === leader,
      `${where}the last known ELR starts with the latest leader`,
    );
    invariant(
      isr.length < minIsr || lastKnownElr.length === 0,
      `${where}the last known ELR is empty if the ISR is large enough to commit`,
    );
    invariant(
      [...addingReplicas, ...removingReplicas].every(isIn),
      `${where}adding and removing replicas are in the replica list`,
    );
    invariant(directories.length === replicas.length, `${where}each replica has a directory`);
  }

  #checkEpochs(where: string, key: string, { leader, leaderEpoch, partitionEpoch }: PartitionImage): void {
    const [leaderEpochBefore, partitionEpochBefore] = this.#lastEpochs.get(key) ?? [0, 0];
    invariant(leaderEpoch >= leaderEpochBefore, `${where}the leader epoch never decreases`);
    invariant(partitionEpoch >= partitionEpochBefore, `${where}the partition epoch never decreases`);
    invariant(leaderEpoch <= partitionEpoch, `${where}the leader epoch is at most the partition epoch`);
    const leaderKey = `${key}:${leaderEpoch}`;
    const other = this.#leaders.get(leaderKey) ?? leader;
    invariant(other === leader, `${where}a leader epoch has one leader`);
    this.#leaders.set(leaderKey, leader);
    this.#lastEpochs.set(key, [leaderEpoch, partitionEpoch]);
  }

  readonly #leaders = new Map<string, NodeId>();

  /** Whether a broker is running and unfenced, under the registration that the controller knows. */
  #isUp(id: NodeId): boolean {
    const broker = this.#broker(id);
    return broker !== undefined && !broker.fenced && this.#machines.get(id)?.epoch === broker.epoch;
  }

  #isActive(id: NodeId): boolean {
    const broker = this.#broker(id);
    return broker !== undefined && !broker.fenced && !broker.inControlledShutdown;
  }

  #broker(id: NodeId): BrokerImage | undefined {
    return this.fixture.image.brokers.get(id);
  }

  #minIsr(topic: TopicImage, { replicas, addingReplicas }: PartitionImage): number {
    const text = topicConfigText(this.fixture.image.configs, STATICS, topic.name, 'min.insync.replicas');
    return Math.min(Number(text), replicas.length - addingReplicas.length);
  }

  #heldOf(key: string): Held {
    const held = this.#held.get(key) ?? new Map<NodeId, number>();
    this.#held.set(key, held);
    return held;
  }

  #partitions(): readonly (readonly [TopicImage, PartitionImage])[] {
    return [...this.fixture.image.topics].flatMap((topic) =>
      topic.partitions.map((partition) => [topic, partition] as const),
    );
  }

  #pick<T>(values: readonly T[]): T {
    return values[this.#random.below(Math.max(1, values.length))] as T;
  }
}

function keyOf({ id }: TopicImage, { index }: PartitionImage): string {
  return `${id}:${index}`;
}
