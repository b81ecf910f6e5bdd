import { fromUtf8, nodeId, utf8, type Epoch, type Uuid } from '@trunkline/kernel';
import type { RaftRequest, Voter } from '@trunkline/broker-raft';
import { Lifetime, Simulator } from '../simulator.js';
import { VoterAdmin } from './voter-admin.js';
import type { RaftDisk } from './disk.js';
import { QuorumInvariants, type AcknowledgedProposal } from './invariants.js';
import { RaftNetwork, type NetworkConditions } from './network.js';
import { RaftSimNode } from './node.js';

export interface RaftSimulationOptions {
  readonly seed: number;
  /** Each step performs an operation, injects a fault or advances time. */
  readonly steps: number;
}

export interface RaftSimulationResult {
  readonly violations: readonly string[];
  readonly hash: string;
  readonly events: number;
  readonly virtualMs: number;
  readonly acknowledged: number;
  readonly elections: number;
  readonly memberships: number;
  readonly installs: number;
  readonly lines: () => readonly string[];
}

export const RAFT_STEPS_DEFAULT = 250;

/** The time allowed for all nodes to agree once faults have stopped. */
const RECOVERY_MS_MAX = 20_000;
/** The time allowed for them to agree again after the leader has failed permanently. */
const LEADERLESS_MS_MAX = 8000;
const RECOVERY_PROPOSALS = 3;
const PROPOSAL_BYTES_MAX = 40;
const STALL_US_MAX = 4_000_000;

/** Runs one seed: a quorum takes proposals under faults, and must then recover. */
export async function simulateRaft(options: RaftSimulationOptions): Promise<RaftSimulationResult> {
  return new RaftSimulation(options).run();
}

class RaftSimulation {
  readonly #sim: Simulator;
  readonly #network: RaftNetwork;
  readonly #nodes: RaftSimNode[] = [];
  readonly #disks = new Map<string, RaftDisk>();
  readonly #invariants: QuorumInvariants;
  readonly #admin: VoterAdmin;
  readonly #acknowledged: AcknowledgedProposal[] = [];
  readonly #rejected: string[] = [];
  /** The initial voters are the nodes from 1 to this ID. Later voters get directory IDs that are never reused. */
  readonly #initialVoterCount: number;
  #proposed = 0;
  #elections = 0;
  #installs = 0;
  /** The leader that was stopped permanently during the recovery phase. */
  #dead: RaftSimNode | undefined;

  constructor(private readonly options: RaftSimulationOptions) {
    const { seed } = options;
    const sim = (this.#sim = new Simulator(seed));
    const network = (this.#network = new RaftNetwork(sim));
    const { random } = sim;
    const voterCount = (this.#initialVoterCount = [1, 2, 3, 3, 3, 3, 5, 5][random.below(8)]!);
    const invariants = (this.#invariants = new QuorumInvariants(this.#nodes, this.#disks));
    const initialVoters: readonly Voter[] = Array.from({ length: voterCount }, (_, at) => ({
      id: nodeId(at + 1),
      directoryId: `dir-${at + 1}` as Uuid,
      endpoints: [],
    }));
    for (let id = 1; id <= voterCount + 1; id++) {
      const isVoter = id <= voterCount;
      const node = new RaftSimNode({
        id: nodeId(id),
        sim,
        network,
        observer: invariants,
        clockRate: 1 + (random.below(41) - 20) / 1000,
        raft: {
          initialVoters: isVoter ? initialVoters : [],
          bootstrapPeers: initialVoters,
          fetchBytesMax: 1 + random.below(200),
          uncommittedBytesMax: 400,
        },
      });
      this.#nodes.push(node);
      this.#attachDisk(node);
      network.nodes.set(id, node);
    }
    network.onRequest = (from, request: RaftRequest) => invariants.requested(from, request);
    network.onResponse = (by, request, response) => invariants.responded(by, request, response);
    this.#admin = new VoterAdmin(sim, this.#nodes);
    sim.onEvent = () => invariants.check();
  }

  async run(): Promise<RaftSimulationResult> {
    for (const node of this.#nodes) node.start();
    for (let step = 0; step < this.options.steps && this.#isPassing(); step++) await this.#step();
    if (this.#isPassing()) await this.#awaitRecovery();
    for (const { disk } of this.#nodes) this.#installs += disk.installs;
    if (this.#isPassing()) this.#checkHistory();
    for (const node of this.#nodes) node.end(false, false);
    const { hash, steps: events, nowMs: virtualMs } = this.#sim;
    return {
      violations: this.#invariants.violations,
      hash,
      events,
      virtualMs,
      acknowledged: this.#acknowledged.length,
      elections: this.#elections,
      memberships: this.#admin.changes,
      installs: this.#installs,
      lines: () => this.#sim.lines,
    };
  }

  #isPassing(): boolean {
    return this.#invariants.violations.length === 0;
  }

  async #step(): Promise<void> {
    const { random } = this.#sim;
    if (random.chance(10)) this.#identifyDisks();
    const node = this.#pickNode();
    const roll = random.below(1000);
    if (roll < 380) this.#propose();
    else if (roll < 660) await this.#sim.run(random.below(40));
    else if (roll < 740) await this.#sim.run(random.below(2500));
    else if (roll < 800) this.#restart(node);
    else if (roll < 860) this.#cut(node);
    else if (roll < 885) this.#network.heal();
    else if (roll < 895) node.suspend(random.below(3000));
    else if (roll < 920) node.takeSnapshot();
    else if (roll < 945) this.#admin.act();
    else if (roll < 955) node.host?.resign();
    else if (roll < 975) await this.#loseDisk(node);
    else if (roll < 982) node.disk.slowness = random.chance(50) ? 1 : 10 + random.below(200);
    else if (roll < 985) for (const { disk } of this.#nodes) disk.stallUsMax = random.chance(50) ? 0 : STALL_US_MAX;
    else this.#network.conditions = this.#randomConditions();
  }

  /** Destroys a disk or a part of it. A quorum survives that only on a minority, so all nodes must be healthy first. */
  async #loseDisk(node: RaftSimNode): Promise<void> {
    const { random } = this.#sim;
    if (random.chance(50)) {
      this.#network.heal();
      for (const each of this.#nodes) each.start();
      await this.#sim.run(2500);
    }
    if (!this.#admin.mayLoseDisk(node)) return;
    // Two blank disks out of three are a majority that may start a new log or never be trusted. Nothing is guaranteed
    // then.
    if (this.#nodes.some((each) => each !== node && each.disk.durableEnd === 0)) return;
    const isInitialVoter = node.id <= this.#initialVoterCount && node.disk.directoryId === `dir-${node.id}`;
    if (isInitialVoter && random.chance(40)) await this.#reformat(node);
    else if (random.chance(50)) this.#wipe(node);
    else this.#damage(node);
  }

  #randomConditions(): NetworkConditions {
    const { random } = this.#sim;
    return {
      delayUsMax: 2000 + random.below(60_000),
      lossPercent: random.below(30),
      duplicatePercent: random.below(30),
    };
  }

  /** Picks a node, favouring the leader because its failure matters most. */
  #pickNode(): RaftSimNode {
    const { random } = this.#sim;
    const leader = this.#nodes.find((node) => node.status()?.role === 'leader');
    return leader !== undefined && random.chance(40) ? leader : this.#nodes[random.below(this.#nodes.length)]!;
  }

  /** Proposes to a node that believes it is the leader. There may be several, and some of them are stale. */
  #propose(): void {
    const { random } = this.#sim;
    const leaders = this.#nodes.filter((node) => node.status()?.role === 'leader');
    const leader = leaders[random.below(Math.max(1, leaders.length))];
    const { host } = leader ?? {};
    if (leader === undefined || host === undefined) return;
    const value = `${++this.#proposed}`.padEnd(random.below(PROPOSAL_BYTES_MAX), '.');
    const count = 1 + random.below(3);
    const { epoch } = host.status();
    host.propose((random.chance(2) ? epoch - 1 : epoch) as Epoch, count, utf8(value)).then(
      ({ baseOffset }) => void this.#acknowledged.push({ value, baseOffset }),
      (reason: Error) => void (reason.message.includes('nothing was appended') && this.#rejected.push(value)),
    );
  }

  #restart(node: RaftSimNode): void {
    const { random } = this.#sim;
    if (!node.isUp) return node.start();
    node.end(random.chance(60), random.chance(30));
    if (random.chance(50))
      this.#sim.schedule(random.below(500_000), `${node.id} restarts`, this.#runLifetime, () => node.start());
  }

  readonly #runLifetime = new Lifetime();

  #cut(node: RaftSimNode): void {
    const { random } = this.#sim;
    const isolates = random.chance(40);
    for (const other of this.#nodes) {
      if (!isolates && random.chance(60)) continue;
      const direction = random.below(4);
      if (direction !== 0) this.#network.cut(node.id, other.id);
      if (direction !== 1) this.#network.cut(other.id, node.id);
    }
    this.#sim.trace(`cut around ${node.id}`);
  }

  #wipe(node: RaftSimNode): void {
    node.end(true, false);
    this.#replaceDisk(node);
  }

  /**
   * Formats a blank disk with its old directory ID, which is possible only for an initial voter because its ID is
   * derived from the node ID. This happens at the worst moment: other voters have not seen the latest commit, and the
   * leader crashes.
   */
  async #reformat(node: RaftSimNode): Promise<void> {
    const leader = this.#nodes.find((each) => each.status()?.isReady === true);
    const ids = leader?.status()?.voters.map(({ id }) => id) ?? [];
    const others = this.#nodes.filter((each) => each !== node && each !== leader && ids.includes(each.id));
    for (const lagging of others.slice(Math.floor(ids.length / 2) - 1)) {
      for (const { id } of this.#nodes) {
        this.#network.cut(id, lagging.id);
        this.#network.cut(lagging.id, id);
      }
    }
    this.#propose();
    await this.#sim.run(100);
    node.end(true, false);
    this.#installs += node.wipe(node.disk.directoryId).installs;
    this.#attachDisk(node);
    this.#sim.trace(`${node.id} has a blank disk with its old directory ID`);
    leader?.end(true, false);
    this.#network.heal();
    node.start();
  }

  /** Gives a node a blank disk with a new directory ID. */
  #replaceDisk(node: RaftSimNode): void {
    const directoryId = `dir-${node.id}-${this.#sim.steps}` as Uuid;
    const old = node.wipe(directoryId);
    this.#installs += old.installs;
    this.#attachDisk(node);
    this.#admin.toReplace = { id: node.id, directoryId: old.directoryId };
    this.#sim.trace(`${node.id} has a blank disk`);
    node.start();
  }

  /**
   * Simulates the broker around a replica, which checks with the active controller whether its ID was in use before.
   */
  #identifyDisks(): void {
    const hasLeader = this.#nodes.some((node) => node.status()?.isReady === true);
    for (const node of this.#nodes) {
      if (!hasLeader || node.status()?.mayHaveForgotten !== true) continue;
      if (!node.disk.reusesDirectoryId) {
        node.host?.confirmNew();
        continue;
      }
      if (!this.#admin.isDone) continue;
      node.end(false, false);
      this.#replaceDisk(node);
    }
  }

  #attachDisk({ id, disk }: RaftSimNode): void {
    this.#disks.set(disk.directoryId, disk);
    disk.onTruncated = (batches) => this.#invariants.truncated(id, batches);
  }

  #damage(node: RaftSimNode): void {
    node.end(true, false);
    node.disk.damage(1 + this.#sim.random.below(3));
    this.#sim.trace(`${node.id} has lost the end of its log`);
    node.start();
  }

  async #awaitRecovery(): Promise<void> {
    this.#sim.trace('faults stop');
    this.#network.heal();
    for (const node of this.#nodes) {
      node.disk.slowness = 1;
      node.disk.stallUsMax = 0;
      if (!node.isUp) node.start();
    }
    await this.#awaitProgress('after the faults stopped', RECOVERY_MS_MAX);
    const leader = this.#nodes.find((node) => node.status()?.isReady === true);
    const voters = leader?.status()?.voters.length ?? 0;
    if (!this.#isPassing() || leader === undefined || voters < 3) return;
    leader.end(true, this.#sim.random.chance(50));
    this.#dead = leader;
    await this.#awaitProgress('without the leader', LEADERLESS_MS_MAX);
  }

  async #awaitProgress(when: string, limitMs: number): Promise<void> {
    const untilMs = this.#sim.nowMs + limitMs;
    const before = this.#acknowledged.length;
    for (;;) {
      await this.#sim.run(50);
      if (!this.#isPassing()) return;
      this.#identifyDisks();
      const enough = this.#acknowledged.length >= before + RECOVERY_PROPOSALS;
      if (enough && this.#admin.isDone && this.#haveConverged()) return;
      if (!enough) this.#propose();
      if (!this.#admin.isDone) this.#admin.act();
      if (this.#sim.nowMs < untilMs) continue;
      const roles = this.#nodes.map(describe).join('; ');
      this.#invariants.violations.push(`no progress within ${limitMs} virtual ms ${when}: ${roles}`);
      return;
    }
  }

  /** Whether there is one leader, every node follows it with an intact log, and every state machine has caught up. */
  #haveConverged(): boolean {
    const living = this.#nodes.filter((node) => node !== this.#dead);
    const leader = living.map((node) => node.status()).find((status) => status?.isReady === true);
    if (leader === undefined) return false;
    return living.every((node) => {
      const status = node.status();
      return (
        status?.leaderId === leader.self.id &&
        status.epoch === leader.epoch &&
        !status.needsRepair &&
        node.applied === leader.highWatermark
      );
    });
  }

  /**
   * An acknowledged value must be committed once, at its acknowledged offset. A rejected value must not be committed.
   */
  #checkHistory(): void {
    const values = new Map<string, number>();
    for (const [baseOffset, { bytes, control }] of this.#invariants.committed) {
      if (control !== undefined) {
        if (control.kind === 'leader-change') this.#elections += 1;
        continue;
      }
      const value = fromUtf8(bytes);
      if (values.has(value)) this.#invariants.violations.push(`${value} is committed twice`);
      values.set(value, baseOffset);
    }
    for (const { value, baseOffset } of this.#acknowledged) {
      if (values.get(value) !== baseOffset)
        this.#invariants.violations.push(`${value} was acknowledged but is not committed`);
    }
    for (const value of this.#rejected) {
      if (values.has(value)) this.#invariants.violations.push(`${value} was rejected but is committed`);
    }
    const living = this.#nodes.filter((node) => node.isUp && node !== this.#dead);
    const hashes = new Set(living.map(({ state: { hash, batches } }) => `${hash} ${batches}`));
    if (hashes.size > 1) this.#invariants.violations.push('the state machines differ after the recovery');
  }
}

function describe(node: RaftSimNode): string {
  const status = node.status();
  if (status === undefined) return `${node.id} down`;
  const { role, epoch, stableEndOffset, logEndOffset, voters, needsRepair } = status;
  const voterIds = voters.map(({ directoryId }) => directoryId).join(' ');
  const ends = `${node.applied}/${status.highWatermark}/${stableEndOffset}/${logEndOffset}`;
  return `${node.id} ${role} e${epoch} ${ends} among ${voterIds}${needsRepair ? ' needs repair' : ''}`;
}
