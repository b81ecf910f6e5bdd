import { type NodeId, nodeId, offset, utf8, fromUtf8, type Uuid } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { type AnyApi, Fetch, Produce, type FetchResponse, type ProduceResponse } from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch } from '@trunkline/kafka-records';
import { Simulator } from '../simulator.js';
import { SimController } from './controller.js';
import { History } from './history.js';
import { CONTROLLER, type Endpoint, SimLinks } from './links.js';
import { SimBroker } from './node.js';

export interface PartitionsOptions {
  readonly seed: number;
  /** Each step performs an operation, injects a fault or advances time. */
  readonly steps: number;
}

export interface PartitionsResult {
  readonly violations: readonly string[];
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  readonly restarts: number;
  readonly lines: () => readonly string[];
}

export const PARTITIONS_STEPS_DEFAULT = 250;

const RECOVERY_MS_MAX = 20_000;
const START_MS_MAX = 20_000;
/** One topic leaves flushing to the operating system, as Kafka does. The other syncs before it acknowledges. */
const TOPICS = [
  { name: 'os', configs: { 'min.insync.replicas': '2', 'trunkline.flush': 'os' } },
  { name: 'gc', configs: { 'min.insync.replicas': '2', 'trunkline.flush': 'group-commit' } },
] as const;
const PARTITIONS = 2;
const WALL_MS = 1_700_000_000_000;

/** Runs one seed: writes and reads under faults, then a recovery after which all replicas must be identical. */
export async function simulatePartitions(options: PartitionsOptions): Promise<PartitionsResult> {
  return new PartitionsSimulation(options).run();
}

class PartitionsSimulation {
  readonly #sim: Simulator;
  readonly #controller: SimController;
  readonly #nodes: SimBroker[];
  readonly #links: SimLinks;
  readonly #history: History;
  #values = 0;
  /** Whether records get old timestamps, so that retention deletes them soon. */
  readonly #isOld: boolean;
  #acknowledged = 0;
  #restarts = 0;
  #topicIds = new Map<string, Uuid>();

  constructor(private readonly options: PartitionsOptions) {
    const { seed } = options;
    this.#sim = new Simulator(seed);
    this.#controller = new SimController(this.#sim);
    this.#isOld = this.#sim.random.chance(20);
    const count = 3 + this.#sim.random.below(3);
    this.#nodes = Array.from({ length: count }, (_, at) => {
      return new SimBroker(nodeId(at + 1), this.#sim, this.#controller, () => this.#links);
    });
    this.#links = new SimLinks(this.#sim, (id) => this.#endpoint(id));
    this.#history = new History(this.#nodes, this.#controller);
    this.#sim.onEvent = () => this.#history.check();
  }

  async run(): Promise<PartitionsResult> {
    try {
      await this.#setUp();
      for (let step = 0; step < this.options.steps && this.#isPassing; step++) await this.#step();
      if (this.#isPassing) await this.#awaitRecovery();
    } catch (reason) {
      this.#history.violation(reason instanceof Error ? (reason.stack ?? reason.message) : String(reason));
    }
    for (const node of this.#nodes) node.kill();
    this.#controller.lifetime.end();
    const { hash, steps: events, nowMs: virtualMs } = this.#sim;
    const lines = (): readonly string[] => this.#sim.lines;
    const [acknowledged, restarts] = [this.#acknowledged, this.#restarts];
    return { violations: this.#history.violations, hash, events, virtualMs, acknowledged, restarts, lines };
  }

  get #isPassing(): boolean {
    return this.#history.violations.length === 0;
  }

  #endpoint(id: number): Endpoint {
    return id === CONTROLLER ? this.#controller : this.#nodes[id - 1]!;
  }

  async #setUp(): Promise<void> {
    for (const node of this.#nodes) await this.#sim.settle('the broker start', node.start(), START_MS_MAX);
    await this.#until('all brokers are unfenced', () =>
      [...this.#controller.image.brokers.values()].every(({ fenced }) => !fenced),
    );
    for (const { name, configs } of TOPICS) {
      const [created] = this.#controller.decide((controller) =>
        controller.createTopics([
          {
            name,
            partitionCount: PARTITIONS,
            replicationFactor: 3,
            assignments: [],
            configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
          },
        ]),
      );
      if (created?.error !== undefined || created?.topicId === undefined)
        throw created?.error ?? new Error('the topic was not created');
      this.#topicIds.set(name, created.topicId);
    }
    await this.#sim.run(50);
  }

  async #until(what: string, condition: () => boolean, limitMs = RECOVERY_MS_MAX): Promise<void> {
    const untilMs = this.#sim.nowMs + limitMs;
    while (!condition()) {
      if (this.#sim.nowMs > untilMs)
        return this.#history.violation(`not reached within ${limitMs} virtual ms: ${what}`);
      await this.#sim.run(5);
      if (!this.#isPassing) return;
    }
  }

  /**
   * The broker that last lost power, until all replicas are in sync again. No other broker may stop abruptly until
   * then. The controller would treat that as a possible loss too, and elect the last known leader even though another
   * replica has more data (KIP-966).
   */
  #nodeWithDataLoss: SimBroker | undefined;

  async #step(): Promise<void> {
    const { random } = this.#sim;
    const roll = random.below(1000);
    if (roll < 450) this.#produce(this.#anyTopic(), random.below(PARTITIONS));
    else if (roll < 600) this.#read(this.#anyTopic(), random.below(PARTITIONS));
    else if (roll < 660) this.#injectFault();
    else if (roll < 690) this.#heal();
    else if (roll < 720) this.#administer();
    else await this.#sim.run(random.below(roll < 760 ? 400 : 15));
  }

  #anyTopic(): string {
    return TOPICS[this.#sim.random.below(TOPICS.length)]!.name;
  }

  #injectFault(): void {
    const { random } = this.#sim;
    const node = this.#nodes[random.below(this.#nodes.length)]!;
    const roll = random.below(100);
    if (roll < 40) {
      const [from, to] = [random.below(this.#nodes.length + 1), random.below(this.#nodes.length + 1)];
      if ((from === CONTROLLER || to === CONTROLLER) && this.#nodes.some(({ hasUnreportedLoss }) => hasUnreportedLoss))
        return;
      this.#sim.trace(`cut ${from} > ${to}`);
      this.#links.cut(from, to);
      if (random.chance(50)) this.#links.cut(to, from);
      return;
    }
    if (!node.up || this.#nodes.some(({ hasUnreportedLoss }) => hasUnreportedLoss)) return;
    if (this.#nodeWithDataLoss !== undefined && this.#isInSync()) this.#nodeWithDataLoss = undefined;
    const mayStop = this.#nodeWithDataLoss === undefined || this.#nodeWithDataLoss === node;
    if (!mayStop && (roll < 80 || node.running === undefined)) return;
    this.#restarts += 1;
    if (roll < 60) return node.kill();
    if (roll >= 80) return void node.stop();
    if (!this.#mayLosePower(node)) return node.kill();
    this.#nodeWithDataLoss = node;
    node.crash();
  }

  /**
   * Without fsync, one node may lose its page cache as long as another in-sync replica has every record. Until the node
   * registers again and the controller learns of the loss, no other node may stop or be cut off from the controller,
   * because a node that was only killed is not trusted either. If no replica is trusted, the last known leader is
   * elected with whatever it has (KIP-966), and its loss would be a second failure.
   */
  #mayLosePower(node: SimBroker): boolean {
    const { partitions = [] } = this.#controller.image.topics.byName('os') ?? {};
    return partitions.every(({ isr, elr, lastKnownElr }) => {
      const isIntact = (id: NodeId): boolean =>
        id !== node.id &&
        this.#nodes[id - 1]!.running !== undefined &&
        this.#links.reaches(id, CONTROLLER) &&
        this.#links.reaches(CONTROLLER, id);
      return ![...isr, ...elr, ...lastKnownElr].includes(node.id) || isr.some(isIntact);
    });
  }

  #heal(): void {
    const { random } = this.#sim;
    if (random.chance(40)) this.#links.healAll();
    for (const node of this.#nodes) if (!node.up && random.chance(70)) void node.start();
  }

  #administer(): void {
    const { random } = this.#sim;
    const topic = this.#anyTopic();
    const partitionIndex = random.below(PARTITIONS);
    this.#controller.decide((controller) => {
      if (random.chance(40)) return controller.electLeaders({ type: 'preferred', partitions: undefined });
      const ids = this.#nodes.map(({ id }) => id);
      const first = random.below(ids.length);
      const replicas = [0, 1, 2].map((next) => ids[(first + next) % ids.length]!);
      const partitions = [{ partitionIndex, replicas: random.chance(20) ? null : replicas }];
      return controller.alterReassignments({ allowReplicationFactorChange: true, topics: [{ topic, partitions }] });
    });
  }

  /** Sends a unique value to the broker that a random node believes to be the leader. */
  #produce(topic: string, index: number): void {
    const value = `v${(this.#values += 1)}`;
    const topicId = this.#topicIds.get(topic)!;
    const leader = this.#leaderSeen(topic, index);
    if (leader === undefined) return;
    const timestampMs = this.#isOld ? 1 : WALL_MS;
    const records = buildBatch([{ value: utf8(value), timestampMs }], { crc32c });
    const request = {
      transactionalId: null,
      acks: -1,
      timeoutMs: 2000,
      topicData: [{ name: topic, topicId, partitionData: [{ index, records }] }],
    };
    void this.#request<ProduceResponse>(leader, Produce, 13, request).then((response) => {
      const row = response?.responses[0]?.partitionResponses[0];
      if (row === undefined || row.errorCode !== 0) return;
      this.#acknowledged += 1;
      const key = `${topicId} ${index}`;
      const acked = this.#history.acknowledged.get(key) ?? new Map<string, number>();
      acked.set(value, Number(row.baseOffset));
      this.#history.acknowledged.set(key, acked);
      this.#sim.trace(`acknowledged ${value} at ${row.baseOffset}`);
      this.#history.claim(
        key,
        Number(row.baseOffset),
        undefined,
        `${topic}-${index}: the acknowledgement of ${value} placed`,
      );
    });
  }

  /** Fetches from any replica, leader or follower. Everything it returns must be committed. */
  #read(topic: string, index: number): void {
    const { random } = this.#sim;
    const topicId = this.#topicIds.get(topic)!;
    const node = this.#nodes[random.below(this.#nodes.length)]!;
    const fetchOffset = BigInt(
      random.below(30) + Math.max(0, this.#history.committed(`${topicId} ${index}`).size - 20),
    );
    const request = {
      replicaId: -1,
      replicaState: { replicaId: -1, replicaEpoch: -1n },
      maxWaitMs: random.chance(50) ? 0 : 100,
      minBytes: 1,
      maxBytes: 100_000,
      isolationLevel: 0,
      sessionId: 0,
      sessionEpoch: -1,
      topics: [
        {
          topic: '',
          topicId,
          partitions: [
            {
              partition: index,
              currentLeaderEpoch: -1,
              fetchOffset,
              lastFetchedEpoch: -1,
              logStartOffset: -1n,
              partitionMaxBytes: 100_000,
            },
          ],
        },
      ],
      forgottenTopicsData: [],
      rackId: '',
    };
    void this.#request<FetchResponse>(node.id, Fetch, 17, request).then((response) => {
      const found = response?.responses[0]?.partitions[0];
      if (found === undefined || found.errorCode !== 0 || found.records === null) return;
      const chunks = (found.records as unknown) instanceof Uint8Array ? [found.records] : found.records;
      for (const chunk of chunks as readonly Uint8Array[]) {
        for (const { baseOffset, leaderEpoch, checksum } of batchesIn(chunk)) {
          const context = `${topic}-${index}: node ${node.id} returned`;
          this.#history.claim(`${topicId} ${index}`, baseOffset, `${leaderEpoch}:${checksum}`, context);
        }
      }
    });
  }

  async #request<Response>(to: NodeId, api: AnyApi, version: number, request: object): Promise<Response | undefined> {
    const node = this.#nodes[to - 1]!;
    const { lifetime, handleRequest } = node;
    await this.#sim.pause(this.#sim.random.below(2000), `${api.name} to ${to}`, lifetime);
    if (handleRequest === undefined || node.lifetime !== lifetime) return undefined;
    const nodeDown = lifetime.ended.then(() => undefined);
    return Promise.race([handleRequest(api, version, request) as Promise<Response>, nodeDown]);
  }

  #leaderSeen(topic: string, index: number): NodeId | undefined {
    const { random } = this.#sim;
    const up = this.#nodes.filter(({ running }) => running !== undefined);
    const seen = up[random.below(Math.max(1, up.length))]?.image.topics.byName(topic)?.partitions[index]?.leader;
    return seen === undefined || seen < 0 ? undefined : seen;
  }

  /**
   * Stops the faults and waits until all replicas are in sync, every partition accepts a write, and the replicas are
   * identical.
   */
  async #awaitRecovery(): Promise<void> {
    this.#sim.trace('faults stop');
    this.#links.healAll();
    await this.#until('all shutdowns have finished', () => !this.#nodes.some(({ stopping }) => stopping));
    for (const node of this.#nodes) if (!node.up) void node.start();
    await this.#until('all replicas are in sync', () => this.#isInSync());
    for (const topic of TOPICS) {
      for (let index = 0; index < PARTITIONS && this.#isPassing; index++) {
        const acknowledgedCount = (): number =>
          this.#history.acknowledged.get(`${this.#topicIds.get(topic.name)!} ${index}`)?.size ?? 0;
        const before = acknowledgedCount();
        let triedMs = Number.NEGATIVE_INFINITY;
        await this.#until(`${topic.name}-${index} accepts a write`, () => {
          if (acknowledgedCount() > before) return true;
          if (this.#sim.nowMs - triedMs > 200) {
            triedMs = this.#sim.nowMs;
            this.#produce(topic.name, index);
          }
          return false;
        });
      }
    }
    if (this.#isPassing) await this.#until('all replicas have every record', () => this.#areReplicasEqual());
    if (this.#isPassing) await this.#checkValues();
  }

  #isInSync(): boolean {
    for (const { name } of TOPICS) {
      for (const { isr, replicas, leader, addingReplicas } of this.#controller.image.topics.byName(name)!.partitions) {
        if (leader < 0 || isr.length < replicas.length || addingReplicas.length > 0) return false;
      }
    }
    return true;
  }

  #areReplicasEqual(): boolean {
    for (const { name } of TOPICS) {
      for (const { index, replicas } of this.#controller.image.topics.byName(name)!.partitions) {
        const ends = replicas.map((id) => this.#nodes[id - 1]!.running?.replicas.partition(name, index)?.highWatermark);
        const end = this.#nodes[replicas[0]! - 1]!.running?.replicas.partition(name, index)?.log.endOffset;
        if (ends.some((each) => each === undefined || each !== end)) return false;
      }
    }
    return true;
  }

  /** Every replica must hold every acknowledged value at its acknowledged offset. */
  async #checkValues(): Promise<void> {
    for (const { name } of TOPICS) {
      const topicId = this.#topicIds.get(name)!;
      for (const { index, replicas } of this.#controller.image.topics.byName(name)!.partitions) {
        for (const id of replicas) {
          const partition = this.#nodes[id - 1]!.running!.replicas.partition(name, index)!;
          const found = await this.#sim.settle('reading the log', valuesOf(partition), RECOVERY_MS_MAX);
          for (const [value, at] of this.#history.acknowledged.get(`${topicId} ${index}`) ?? []) {
            if (at >= partition.log.startOffset && found.get(at) !== value) {
              this.#history.violation(
                `${name}-${index} on ${id}: ${value} was acknowledged at offset ${at}, which holds ${found.get(at)}`,
              );
            }
          }
        }
      }
    }
  }
}

async function valuesOf(
  partition: NonNullable<ReturnType<NonNullable<SimBroker['running']>['replicas']['partition']>>,
) {
  const values = new Map<number, string>();
  const { log } = partition;
  for (let at = log.startOffset; at < log.endOffset;) {
    const { chunks, nextOffset } = await log.read(at, log.endOffset, 1 << 20, true);
    for (const chunk of chunks) {
      for (const batch of batchesIn(chunk)) {
        for (const record of batch.records(compression)) values.set(record.offset, fromUtf8(record.value!));
      }
    }
    if (nextOffset <= at) break;
    at = offset(nextOffset);
  }
  return values;
}
