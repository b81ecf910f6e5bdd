import type { MembershipRequest, ReplicaKey } from '@trunkline/broker-raft';
import { Lifetime, type Simulator } from '../simulator.js';
import type { RaftSimNode } from './node.js';

const VOTERS_MAX = 5;

/** Adds and removes voters one at a time, and replaces voters that have lost their disks. */
export class VoterAdmin {
  /** The number of acknowledged voter changes. */
  changes = 0;
  /** A voter whose disk was lost. Its node now has another disk. */
  toReplace: ReplicaKey | undefined;
  #isInFlight = false;
  readonly #runLifetime = new Lifetime();

  constructor(
    private readonly sim: Simulator,
    private readonly nodes: readonly RaftSimNode[],
  ) {}

  /** Whether no voter needs replacing and no request is in flight. */
  get isDone(): boolean {
    return this.toReplace === undefined && !this.#isInFlight;
  }

  /**
   * Whether the quorum can survive the loss of this node's disk. All nodes must be up and agree on at least three
   * voters, no other node may have lost data, and no voter change may be in progress.
   */
  mayLoseDisk(node: RaftSimNode): boolean {
    if (!this.isDone) return false;
    const statuses = this.nodes.map((each) => each.status());
    const leader = statuses.find((status) => status?.isReady === true);
    if (leader === undefined || leader.voters.length < 3) return false;
    const names = new Set(statuses.map((status) => status?.voters.map(({ directoryId }) => directoryId).join(' ')));
    const isHealthy =
      statuses.every((status) => status !== undefined && !status.needsRepair) &&
      // A crash undoes a repair that is not on disk yet.
      this.nodes.every(({ disk }) => !disk.reusesDirectoryId && disk.hard?.needsRepair !== true);
    const areFollowing = statuses.every(
      (status) => status?.leaderId === leader.self.id && status.epoch === leader.epoch,
    );
    return names.size === 1 && isHealthy && areFollowing && node.id !== leader.self.id;
  }

  act(): void {
    const leader = this.nodes.find((node) => node.status()?.role === 'leader');
    const status = leader?.status();
    // Removing a voter while another cannot vote would be a second failure, which the quorum need not survive.
    const isAnyNodeDamaged = this.nodes.some(
      ({ disk: { hard } }) => hard?.needsRepair !== false || hard.mayHaveForgotten,
    );
    if (leader === undefined || status === undefined || isAnyNodeDamaged) return;
    if (this.#isInFlight) return this.#sendOverlapping(leader, status.voters);
    const lost = this.toReplace;
    if (lost !== undefined) {
      if (status.voters.some(({ directoryId }) => directoryId === lost.directoryId)) {
        return this.#send(leader, remove(lost));
      }
      const node = this.nodes.find(({ id }) => id === lost.id)!;
      if (status.voters.some(({ id }) => id === lost.id)) {
        this.toReplace = undefined;
        return;
      }
      return this.#send(leader, add({ id: lost.id, directoryId: node.disk.directoryId }));
    }
    this.#change(leader, status.voters);
  }

  /**
   * Sends a second change while one is in flight. Skipped if the quorum could not afford it, as after the loss of a
   * disk.
   */
  #sendOverlapping(leader: RaftSimNode, voters: readonly ReplicaKey[]): void {
    const { random } = this.sim;
    const voter = voters[random.below(Math.max(1, voters.length))];
    if (voter === undefined || voters.length < 4 || this.toReplace !== undefined) return;
    leader.host?.handle(remove(voter)).then(
      () => {},
      () => {},
    );
  }

  #change(leader: RaftSimNode, voters: readonly ReplicaKey[]): void {
    const { random } = this.sim;
    const others = this.nodes.filter(({ id }) => !voters.some((voter) => voter.id === id));
    const newcomer = others[random.below(Math.max(1, others.length))];
    const isGrowing = newcomer !== undefined && voters.length < VOTERS_MAX && (voters.length < 3 || random.chance(50));
    if (isGrowing) {
      return this.#send(leader, add({ id: newcomer.id, directoryId: newcomer.disk.directoryId }));
    }
    const leaving = voters[random.below(voters.length)];
    if (leaving !== undefined && voters.length > 1) this.#send(leader, remove(leaving));
  }

  #send(leader: RaftSimNode, request: MembershipRequest): void {
    this.sim.trace(`${leader.id} receives ${request.api} ${request.voterId}`);
    this.#isInFlight = true;
    const onSettled = (): void => void (this.#isInFlight = false);
    const incarnation = leader.incarnation;
    leader.host?.handle(request).then(({ errorCode }) => {
      onSettled();
      this.sim.trace(`${request.api} ${request.voterId}: ${errorCode}`);
      if (errorCode !== 'NONE') return;
      this.changes += 1;
      if (request.voterId === this.toReplace?.id && request.api === 'add-raft-voter') this.toReplace = undefined;
    }, onSettled);
    // A leader that has crashed never responds.
    const checkLeader = (): void => {
      if (!this.#isInFlight) return;
      if (leader.incarnation === incarnation && leader.isUp) return this.#later(checkLeader);
      onSettled();
    };
    this.#later(checkLeader);
  }

  #later(run: () => void): void {
    this.sim.schedule(1_000_000, 'admin', this.#runLifetime, run);
  }
}

function add({ id, directoryId }: ReplicaKey): MembershipRequest {
  return {
    api: 'add-raft-voter',
    clusterId: 'sim',
    timeoutMs: 3000,
    voterId: id,
    voterDirectoryId: directoryId,
    listeners: [],
    ackWhenCommitted: true,
  };
}

function remove({ id, directoryId }: ReplicaKey): MembershipRequest {
  return { api: 'remove-raft-voter', clusterId: 'sim', voterId: id, voterDirectoryId: directoryId };
}
