import { findAnomalies } from '../../e2e/cluster/checker.js';
import { History } from '../../e2e/cluster/history.js';
import { CallWorkload } from '../push/call-workload.js';
import { Committer } from '../push/committer.js';
import { hasCalls, hasCommitter } from '../push/settings.js';
import { SimHost } from '../system/host.js';
import { committedOffsets } from '../system/raw-requests.js';
import { SimTimeoutError, Simulator } from '../simulator.js';
import { TRANSACTIONS_CONFIG, hasTransactions } from '../transactions/environment.js';
import { runIntoSegmentSwap } from '../transactions/segment-swap.js';
import { TransactionWorkload } from '../transactions/transaction-workload.js';
import { checkClosedSegmentDamage } from './closed-segment-fault.js';
import { checkDamagedRestart, type DamagedRestartOptions } from './damaged-restart.js';
import { GroupLedger, Member } from './group.js';
import { healthProblems } from './health.js';
import { createNetwork } from './network.js';
import { ClusterNode, type ClusterEnvironment, bootstrapOf } from './node.js';
import { Operator } from './operator.js';
import { FaultInjector } from './fault-injector.js';
import { Reader, type ClusterTopic, Writer } from './clients.js';

export interface ClusterOptions {
  readonly seed: number;
  /** Each step performs an operation, injects a fault or advances time. */
  readonly steps: number;
}

export interface ClusterResult {
  /** The guarantees that were violated. Empty if the run passed. */
  readonly violations: readonly string[];
  /** A hash of all events. It is the same for the same seed, step count and code. */
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  readonly injected: Readonly<Record<string, number>>;
  readonly lines: () => readonly string[];
}

export const CLUSTER_STEPS_DEFAULT = 150;

const START_MS_MAX = 30_000;
/** The time allowed for each recovery condition once faults have stopped. */
const RECOVERY_MS_MAX = 45_000;
/** One seed in this many ends with a flipped bit in a closed segment. */
const SEEDS_PER_DAMAGE = 5;
/** Even seeds whose brokers sync end with this many restarts of all nodes, each with damaged copies. */
const DAMAGED_RESTARTS = 2;
const TRANSACTION_STATE = { name: '__transaction_state', partitions: 2 };
const TOPICS_MAX = 4;
const WRITERS_MAX = 3;
const MEMBERS_MAX = 3;
/** Each entry holds the number of nodes, the number of voters, and the ID of the first node that hosts partitions. */
const TOPOLOGIES = [[3, 3, 1], [3, 3, 1], [3, 3, 1], [3, 3, 1], [4, 3, 1], [5, 5, 1], [4, 1, 2], [6, 3, 4]] as const; // prettier-ignore

/** Runs one seed: clients use a cluster under faults, the cluster recovers, and the history is checked. */
export async function simulateCluster(options: ClusterOptions): Promise<ClusterResult> {
  return new ClusterSimulation(options).run();
}

class ClusterSimulation {
  readonly #sim: Simulator;
  readonly #env: ClusterEnvironment;
  readonly #nodes: readonly ClusterNode[];
  readonly #faultInjector: FaultInjector;
  readonly #history = new History();
  readonly #violations: string[] = [];
  readonly #topics: ClusterTopic[] = [];
  readonly #writers: Writer[] = [];
  #readers: Reader[] = [];
  #members: Member[] = [];
  readonly #stopped: { readonly violations: string[] }[] = [];
  #ledger: GroupLedger | undefined;
  #operator: Operator | undefined;
  #transactions: TransactionWorkload | undefined;
  #calls: CallWorkload | undefined;
  #committer: Committer | undefined;
  #creating = 0;
  #nextHostId = 0;
  #lastPartitionBase = 0;

  constructor(private readonly options: ClusterOptions) {
    const sim = new Simulator(options.seed);
    const { random } = sim;
    const network = createNetwork(sim);
    const [count, voters, firstBroker] = TOPOLOGIES[random.below(TOPOLOGIES.length)]!;
    const ids = Array.from({ length: count }, (_, at) => at + 1);
    const brokers = ids.filter((id) => id >= firstBroker);
    const config = {
      flush: ['os', 'group-commit', 'group-commit', 'interval'][random.below(4)]!,
      ...(hasTransactions('cluster', options.seed) && TRANSACTIONS_CONFIG),
      // The topics of calls are never synced, so the fault injector must expect a power cut to lose data.
      ...(hasCalls(options.seed) && { flush: 'os' }),
    };
    this.#sim = sim;
    this.#env = { sim, network, ids, voters, brokers, config };
    this.#nodes = ids.map((id) => new ClusterNode(this.#env, id));
    this.#faultInjector = new FaultInjector(this.#env, this.#nodes, () => this.#hosts(), () => this.#isHealthy()); // prettier-ignore
  }

  async run(): Promise<ClusterResult> {
    try {
      for (const node of this.#nodes) node.start();
      await this.#runClients();
    } catch (reason) {
      this.#violations.push(
        reason instanceof SimTimeoutError ? `timed out: ${reason.message}` : `failed: ${String(reason)}`,
      );
    }
    this.#isPassing();
    for (const { host } of this.#clients()) if (host.alive) host.crash(true);
    this.#transactions?.end();
    for (const node of this.#nodes) node.kill();
    const { hash, steps: events, nowMs: virtualMs, lines, injected } = this.#sim;
    const acknowledged = this.#writers.reduce(
      (sum, writer) => sum + writer.acknowledged,
      this.#transactions?.acknowledgedCount ?? 0,
    );
    return { violations: this.#violations, hash, events, virtualMs, acknowledged, injected, lines: () => lines };
  }

  /** Collects new violations, and returns whether there are none. */
  #isPassing(): boolean {
    const all = [this.#sim, ...this.#nodes, ...this.#clients(), ...this.#stopped];
    this.#violations.push(
      ...all.flatMap(({ violations }) => violations.splice(0)),
      ...(this.#ledger?.violations.splice(0) ?? []),
      ...(this.#transactions?.takeViolations() ?? []),
    );
    return this.#violations.length === 0;
  }

  async #runClients(): Promise<void> {
    await this.#setUp();
    for (let step = 0; step < this.options.steps && this.#isPassing(); step++) await this.#step();
    if (this.#isPassing()) await this.#awaitRecovery();
    if (this.#isPassing() && this.options.seed % SEEDS_PER_DAMAGE === 0) await this.#inject(checkClosedSegmentDamage);
    if (this.options.seed % 2 !== 0 || this.#env.config['flush'] !== 'group-commit') return;
    for (let round = 0; round < DAMAGED_RESTARTS && this.#isPassing(); round++) await this.#inject(checkDamagedRestart);
  }

  async #setUp(): Promise<void> {
    this.#createTopic();
    await this.#until(
      'the cluster start',
      () => (this.#topics.length > 0 ? [] : ['no topic was created']),
      START_MS_MAX,
    );
    this.#ledger = new GroupLedger('g', this.#topics[0]!);
    this.#operator = new Operator(this.#host('operator'), this.#env.brokers);
    this.#addWriter();
    this.#addReader();
    this.#addMember();
    const host = (kind: string): SimHost => this.#host(kind);
    if (hasCalls(this.options.seed)) this.#calls = new CallWorkload(host);
    if (hasCommitter(this.options.seed))
      this.#committer = new Committer(this.#host('committer', true), this.#topics[0]!.name);
    if (!hasTransactions('cluster', this.options.seed)) return;
    this.#transactions = new TransactionWorkload({ sim: this.#sim, machines: this.#nodes, host });
    await this.#sim.settle('the workload setup', this.#transactions.setUp(), START_MS_MAX);
  }

  async #stepTransactions(workload: TransactionWorkload): Promise<void> {
    const { random } = this.#sim;
    const roll = random.below(100);
    if (roll < 60) workload.act();
    else if (roll < 63) this.#operator?.act([...workload.topics, TRANSACTION_STATE]);
    else if (roll < 65) {
      const node = await runIntoSegmentSwap(this.#sim, this.#nodes);
      if (node && this.#faultInjector.interrupt(node)) this.#sim.recordFault('crash in a segment swap', node.name);
    }
    await this.#sim.run(random.below(50));
  }

  async #step(): Promise<void> {
    if (this.#transactions !== undefined) await this.#stepTransactions(this.#transactions);
    const { random } = this.#sim;
    const roll = random.below(1000);
    if (roll < 420) this.#write();
    else if (roll < 500) this.#faultInjector.injectRandom();
    else if (roll < 515) this.#addWriter();
    else if (roll < 525) this.#addReader();
    else if (roll < 550) this.#addMember();
    else if (roll < 570) this.#stopMember();
    else if (roll < 580) this.#createTopic();
    else if (roll < 605) this.#operator?.act(this.#topics);
    else if (roll < 625) this.#changeVoters();
    else if (roll < 657) await this.#sim.run(random.below(3_000));
    else await this.#sim.run(random.below(60));
  }

  #write(): void {
    this.#pick(this.#writers)?.act(this.#pick(this.#topics)!);
    this.#calls?.act();
  }

  #createTopic(): void {
    if (this.#topics.length + this.#creating >= TOPICS_MAX) return;
    const { random } = this.#sim;
    const topic = {
      name: `t${this.#nextHostId}`,
      partitions: 1 + random.below(3),
      first: (this.#lastPartitionBase += 10),
    };
    const host = this.#host('admin');
    this.#creating += 1;
    const configs = { 'segment.index.bytes': '60', 'segment.ms': '5000' };
    const { name, partitions } = topic;
    const created = host
      .client()
      .admin()
      .topics.create([{ name, partitions, replicationFactor: 3, configs }]);
    void created
      .then(
        (outcomes) => {
          const outcome = outcomes.get(name);
          this.#sim.trace(`${name}: ${outcome?.error?.code ?? 'created'}`);
          if (outcome?.error === undefined) this.#topics.push(topic);
        },
        (reason: unknown) => this.#sim.trace(`${name}: ${String(reason)}`),
      )
      .finally(() => {
        this.#creating -= 1;
        if (this.#topics.length === 0 && host.alive) this.#createTopic();
        host.crash(true);
      });
  }

  #addWriter(): void {
    if (this.#writers.length >= WRITERS_MAX) return;
    const isKnown = (topic: string): boolean =>
      this.#nodes.every(({ broker }) => !broker || broker.components.metadata.image.topics.byName(topic) !== undefined);
    this.#writers.push(new Writer(this.#host('writer'), this.#writers.length, this.#history, isKnown));
  }

  /** Starts a reader at offset 0. If two are running, it replaces the older one. */
  #addReader(): void {
    if (this.#readers.length > 1) this.#remove(this.#readers.shift()!);
    this.#readers.push(new Reader(this.#host('reader'), this.#pick(this.#topics)!, this.#history));
  }

  #addMember(): void {
    this.#members = this.#members.filter((member) => member.host.alive || !this.#stopped.push(member));
    if (this.#members.length >= MEMBERS_MAX) return;
    this.#members.push(new Member(this.#host('member'), this.#ledger!, this.#history));
  }

  #stopMember(): void {
    const member = this.#pick(this.#members);
    if (member === undefined) return;
    if (this.#sim.random.chance(50)) member.leave(() => this.#remove(member));
    else this.#remove(member);
  }

  #remove(client: Reader | Member): void {
    if (client.host.alive) client.host.crash(this.#sim.random.chance(60));
    this.#stopped.push(client);
    this.#members = this.#members.filter((member) => member !== client);
  }

  /** Stops the faults and waits until all sends have ended and all replicas are in sync. */
  async #endFaults(): Promise<void> {
    this.#sim.trace('faults stop');
    this.#faultInjector.clear();
    this.#transactions?.beginRecovery();
    // A node in a graceful shutdown still looks healthy, and would close in the middle of the final checks.
    const stopping = (): string[] =>
      this.#nodes.filter((node) => !node.shouldRun).map(({ name }) => `${name} is still shutting down`);
    await this.#until('the end of the faults', stopping, RECOVERY_MS_MAX);
    await this.#until('the end of the faults', () => this.#writers.flatMap(({ inFlight, host }) => (inFlight > 0 ? [`${host.name} has ${inFlight} sends in flight`] : [])), RECOVERY_MS_MAX); // prettier-ignore
    await this.#until('the end of the faults', () => (this.#isHealthy() ? [] : [...this.#healthProblems(), 'a voter may still be missing']), RECOVERY_MS_MAX); // prettier-ignore
  }

  /** Stops the faults and waits until readers and the group have caught up. */
  async #awaitRecovery(): Promise<void> {
    await this.#endFaults();
    if (this.#transactions !== undefined) await this.#checkTransactions(this.#transactions);
    await this.#until(
      'the end of the faults',
      () => (this.#calls ?? this.#committer)?.pendingWork() ?? [],
      RECOVERY_MS_MAX,
    );
    const last = this.#topics.map((topic) => new Reader(this.#host('last'), topic, this.#history));
    this.#readers.push(...last);
    this.#addMember();
    for (const topic of this.#topics) this.#writers[0]!.act(topic);
    await this.#until('the end of the faults', () => this.#laggingClients(), RECOVERY_MS_MAX);
    for (const { host, timeouts } of last)
      if (timeouts > 0) this.#violations.push(`a fetch of ${host.name} timed out after the faults had stopped`);
    await this.#checkCommits();
    const names = new Set(last.map(({ host }) => host.name));
    this.#violations.push(...findAnomalies(this.#history, names).map(({ kind, partition, text }) => `${kind} in ${partition}: ${text}`)); // prettier-ignore
  }

  async #checkTransactions(workload: TransactionWorkload): Promise<void> {
    await this.#until('the end of the faults', () => [...this.#healthProblems(), ...workload.pendingWork()], RECOVERY_MS_MAX); // prettier-ignore
    workload.poll();
    if (this.#isPassing()) await workload.check();
    workload.end();
  }

  async #inject(damage: (options: DamagedRestartOptions) => Promise<readonly string[]>): Promise<void> {
    const violations = await damage({
      sim: this.#sim,
      nodes: this.#nodes,
      topics: this.#topics,
      write: (topic) => this.#writers[0]!.act(topic),
      healthProblems: () => this.#healthProblems(),
      waitFor: (what, pending) => this.#until(what, pending, RECOVERY_MS_MAX),
    });
    this.#violations.push(...violations);
  }

  #isHealthy(): boolean {
    return this.#operator?.isChangingVoters !== true && this.#healthProblems().length === 0;
  }

  #changeVoters(): void {
    const voters = this.#nodes.slice(0, this.#env.voters);
    if (voters.every(({ broker }) => broker?.components.quorum?.status.isVoter === true))
      this.#operator?.changeVoters();
  }

  #healthProblems(): string[] {
    return healthProblems(this.#env, this.#nodes, this.#topics);
  }

  /** The high watermark of each partition of a topic: the highest that any replica has. */
  #ends({ name, partitions }: ClusterTopic): readonly number[] {
    return Array.from({ length: partitions }, (_, index) => {
      const ends = this.#nodes.map(({ broker }) => {
        const found = broker?.components.replicas.find(name, index);
        return found === undefined || typeof found === 'string' ? 0 : found.highWatermark;
      });
      return Math.max(...ends);
    });
  }

  /** Describes every client that has not caught up. */
  #laggingClients(): string[] {
    const found = this.#writers.flatMap(({ inFlight, host }) =>
      inFlight > 0 ? [`${host.name} has ${inFlight} sends in flight`] : [],
    );
    for (const { topic, positions, host } of this.#readers) {
      this.#ends(topic).forEach((end, index) => {
        if (positions[index]! < end) found.push(`${host.name} is at ${positions[index]} of ${end} in ${topic.name}/${index}`); // prettier-ignore
      });
    }
    const { topic, handledTo, id } = this.#ledger!;
    this.#ends(topic).forEach((end, index) => {
      if (handledTo[index]! < end) found.push(`${id} is at ${handledTo[index]} of ${end} in ${topic.name}/${index}`);
    });
    return found;
  }

  /**
   * Checks the group's committed offsets. Retries, because a preferred leader election may be moving the coordinator.
   */
  async #checkCommits(): Promise<void> {
    await this.#sim.run(1_000);
    const untilMs = this.#sim.nowMs + RECOVERY_MS_MAX;
    let offsets = await this.#committed();
    while (offsets === undefined && this.#sim.nowMs < untilMs) {
      await this.#sim.run(100);
      offsets = await this.#committed();
    }
    if (offsets === undefined) this.#violations.push('no node returned the committed offsets of the group');
    offsets?.forEach((offset, partition) => this.#ledger!.checkFinalOffset(partition, offset));
  }

  /** Tries every broker, because any of them may be the group's coordinator. */
  async #committed(): Promise<readonly number[] | undefined> {
    const { id, topic } = this.#ledger!;
    for (const node of this.#nodes) {
      const client = this.#env.brokers.includes(node.id) ? node.connect() : undefined;
      if (client === undefined) continue;
      const fetching = committedOffsets(client, id, topic.name, topic.partitions);
      const offsets = await this.#sim.settle('the offset fetch', fetching, RECOVERY_MS_MAX);
      client.close();
      if (offsets !== undefined) return offsets;
    }
    return undefined;
  }

  async #until(what: string, pending: () => readonly string[] | Promise<string[]>, limitMs: number): Promise<void> {
    const untilMs = this.#sim.nowMs + limitMs;
    for (;;) {
      const found = pending();
      const remaining = found instanceof Promise ? await found : found;
      if (remaining.length === 0 || !this.#isPassing()) return;
      if (this.#sim.nowMs >= untilMs) throw new SimTimeoutError(`not done within ${limitMs} virtual ms of ${what}: ${remaining.slice(0, 4).join('; ')}`); // prettier-ignore
      await this.#sim.run(50);
    }
  }

  #clients(): readonly { readonly host: SimHost; readonly violations: string[] }[] {
    const others = this.#committer === undefined ? (this.#calls?.processes ?? []) : [this.#committer];
    return [...this.#writers, ...this.#readers, ...this.#members, ...others];
  }

  #hosts(): readonly string[] {
    const hosts = this.#clients().map(({ host }) => host);
    return [...hosts, ...(this.#transactions?.hosts ?? [])].map(({ name }) => name);
  }

  #host(kind: string, usesPush?: boolean): SimHost {
    const { sim, network, brokers } = this.#env;
    return new SimHost(sim, network, `${kind}${this.#nextHostId++}`, bootstrapOf(brokers), usesPush);
  }

  #pick<T>(all: readonly T[]): T | undefined {
    return all[this.#sim.random.below(Math.max(1, all.length))];
  }
}
