import {
  endOf,
  type LogBatch,
  type RaftRequest,
  type RaftResponse,
  type RaftStatus,
  type Voter,
} from '@trunkline/broker-raft';
import type { RaftDisk, MachineState } from './disk.js';
import { chainedHash, type RaftSimNode, type StateMachineObserver } from './node.js';

interface Observation {
  readonly incarnation: number;
  readonly epoch: number;
  readonly highWatermark: number;
}

/** An acknowledged proposal. */
export interface AcknowledgedProposal {
  readonly value: string;
  readonly baseOffset: number;
}

/**
 * Checks the quorum after every event.
 *
 * Epochs and high watermarks never decrease within a process. An epoch has one leader, and each disk votes once in it.
 * A committed batch is on the disks of a majority and in the log of every later leader. All state machines apply the
 * same batches. A log that does not start at offset 0 starts with a snapshot.
 */
export class QuorumInvariants implements StateMachineObserver {
  readonly violations: string[] = [];
  /** Every batch that any node has applied, by base offset. */
  readonly committed = new Map<number, LogBatch>();
  /** The state after each batch, by the batch's end offset. */
  readonly #states = new Map<number, MachineState>([[0, { hash: 0, batches: 0 }]]);
  readonly #seen = new Map<number, Observation>();
  readonly #leaders = new Map<number, string>();
  readonly #votes = new Map<string, string>();
  /** By directory ID, the highest epoch that the replica has sent to another node. */
  readonly #sentEpochs = new Map<string, number>();
  /**
   * By base offset, the epoch of the node that first applied the batch. The batch was committed in that epoch or
   * earlier.
   */
  readonly #committedIn = new Map<number, number>();
  readonly #committedByMajority = new Set<number>();
  readonly #truncations = new Map<string, number>();
  #snapshotStates = 0;
  committedEnd = 0;

  constructor(
    private readonly nodes: readonly RaftSimNode[],
    /** Every disk of the run, including replaced ones, by directory ID. */
    private readonly disks: ReadonlyMap<string, RaftDisk>,
  ) {}

  /** The number of states that were restored from snapshots and checked. */
  get restores(): number {
    return this.#snapshotStates;
  }

  applied(node: RaftSimNode, batch: LogBatch): void {
    if (batch.baseOffset !== node.applied) {
      this.#violation(`${node.id} applied offset ${batch.baseOffset}, expected ${node.applied}`);
    }
    const known = this.committed.get(batch.baseOffset);
    if (known === undefined) {
      this.committed.set(batch.baseOffset, batch);
      this.#committedIn.set(batch.baseOffset, node.status()?.epoch ?? 0);
      const before = this.#states.get(batch.baseOffset);
      if (before === undefined)
        return this.#violation(`no node has applied the batch before offset ${batch.baseOffset}`);
      this.#states.set(endOf(batch), { hash: chainedHash(before.hash, batch), batches: before.batches + 1 });
      this.committedEnd = Math.max(this.committedEnd, endOf(batch));
      return;
    }
    if (!isSameBatch(known, batch))
      this.#violation(`state machine safety: ${node.id} applied a different batch at offset ${batch.baseOffset}`);
  }

  restored(node: RaftSimNode, endOffset: number, state: MachineState): void {
    this.#snapshotStates += 1;
    const known = this.#states.get(endOffset);
    if (known?.hash !== state.hash || known.batches !== state.batches) {
      this.#violation(`${node.id} restored a snapshot at offset ${endOffset} with the wrong state`);
    }
  }

  snapshotTaken(node: RaftSimNode, endOffset: number, voters: readonly Voter[]): void {
    const last = [...this.committed.values()].findLast(
      ({ control, baseOffset }) => control?.kind === 'voters' && baseOffset < endOffset,
    );
    if (last?.control?.kind !== 'voters' || namesOf(last.control.voters) === namesOf(voters)) return;
    this.#violation(`${node.id} takes a snapshot at ${endOffset} with voters that are not committed`);
  }

  /**
   * Later leaders have every committed batch, so their followers never need to truncate one. A node that still follows
   * an earlier leader may do so, because it is not part of the majority that committed the batch.
   */
  truncated(id: number, batches: readonly LogBatch[]): void {
    const epoch = this.nodes.find((node) => node.id === id)?.status()?.epoch ?? 0;
    for (const batch of batches) {
      const known = this.committed.get(batch.baseOffset);
      if (known === undefined || !isSameBatch(known, batch)) continue;
      if (epoch < (this.#committedIn.get(batch.baseOffset) ?? 0)) continue;
      this.#violation(`${id} truncated the committed batch at offset ${batch.baseOffset}`);
    }
  }

  failed(node: RaftSimNode, reason: Error): void {
    this.#violation(`${node.id} failed: ${reason.message}`);
  }

  requested(from: RaftSimNode, request: RaftRequest): void {
    if (request.api === 'vote') {
      this.#recordEpoch(from, request.replicaEpoch);
      if (!request.preVote)
        this.#voted(from, request.replicaEpoch, `${request.replicaId} ${request.replicaDirectoryId}`);
    } else if (request.api === 'fetch') this.#recordEpoch(from, request.currentLeaderEpoch);
  }

  responded(by: RaftSimNode, request: RaftRequest, response: RaftResponse): void {
    this.#recordEpoch(by, response.leaderEpoch);
    const isAccepted = request.api === 'fetch' && response.errorCode === 'NONE';
    if (isAccepted && request.currentLeaderEpoch !== response.leaderEpoch) {
      this.#violation(
        `${by.id} accepted a fetch of epoch ${request.currentLeaderEpoch} in epoch ${response.leaderEpoch}`,
      );
    }
    if (request.api !== 'vote' || request.preVote || response.api !== 'vote' || !response.voteGranted) return;
    this.#voted(by, request.replicaEpoch, `${request.replicaId} ${request.replicaDirectoryId}`);
    if (by.status()?.needsRepair === true) this.#violation(`${by.id} voted although it needs repair`);
  }

  /** Runs after every event. */
  check(): void {
    for (const node of this.nodes) {
      const status = node.status();
      if (status !== undefined) this.#checkNode(node, status);
    }
  }

  #checkNode(node: RaftSimNode, status: RaftStatus): void {
    const { epoch, highWatermark } = status;
    const { disk } = node;
    const before = this.#seen.get(node.id);
    if (before?.incarnation === node.incarnation) {
      if (epoch < before.epoch)
        this.#violation(`monotonic epoch: ${node.id} goes from ${before.epoch} back to ${epoch}`);
      if (highWatermark < before.highWatermark)
        this.#violation(`monotonic high watermark: ${node.id} goes back to ${highWatermark}`);
    } else if (!disk.reusesDirectoryId && epoch < (this.#sentEpochs.get(disk.directoryId) ?? 0)) {
      this.#violation(`monotonic epoch: ${node.id} has forgotten an epoch that it sent to another node`);
    }
    if (before?.incarnation !== node.incarnation || epoch !== before.epoch || highWatermark !== before.highWatermark) {
      this.#seen.set(node.id, { incarnation: node.incarnation, epoch, highWatermark });
    }
    if (disk.startOffset > 0 && disk.snapshots[0]?.id.endOffset !== disk.startOffset) {
      this.#violation(`snapshot at log start: the log of ${node.id} starts at ${disk.startOffset} without a snapshot`);
    }
    this.#checkVoters(node, status);
    if (status.role === 'leader') this.#checkLeader(node, status);
  }

  /** After a truncation, the voter set must be the last one in the remaining log. */
  #checkVoters({ id, disk }: RaftSimNode, { voters, logEndOffset }: RaftStatus): void {
    if (this.#truncations.get(disk.directoryId) === disk.truncations || disk.endOffset !== logEndOffset) return;
    this.#truncations.set(disk.directoryId, disk.truncations);
    const last = disk.shape().voters.at(-1);
    if (last === undefined || namesOf(last.voters) === namesOf(voters)) return;
    this.#violation(`${id} uses the voters ${namesOf(voters)}, but its log has ${namesOf(last.voters)}`);
  }

  #checkLeader(node: RaftSimNode, { epoch, highWatermark, voters, isReady }: RaftStatus): void {
    const { hard } = node.disk;
    // A leader announces itself only after its state is on disk. Until then it may forget that it was elected.
    if (hard?.epoch !== epoch || hard.leaderId !== node.id) return;
    const name = `${node.id} ${node.disk.directoryId} incarnation ${node.incarnation}`;
    const known = this.#leaders.get(epoch);
    if (known === undefined) {
      this.#leaders.set(epoch, name);
      this.#checkCompleteness(node, epoch);
    } else if (known !== name) this.#violation(`single leader: ${known} and ${name} lead epoch ${epoch}`);
    this.#checkChanges(node, epoch, highWatermark, isReady);
    if (!isReady || this.#committedByMajority.has(highWatermark)) return;
    this.#committedByMajority.add(highWatermark);
    this.#checkMajority(node, epoch, highWatermark, voters);
  }

  /** A leader makes one voter change at a time, and none before it has committed a record in its epoch. */
  #checkChanges({ id, disk }: RaftSimNode, epoch: number, highWatermark: number, isReady: boolean): void {
    const changes = disk.log.filter(({ batch: { control } }) => control?.kind === 'voters');
    const uncommitted = changes.filter(({ batch }) => batch.baseOffset >= highWatermark).length;
    const newest = changes.at(-1)?.batch;
    // The first voters record only writes the configured voters to the log.
    const isFirst = changes.length === 1 && disk.startOffset === 0;
    if (!isReady && newest?.epoch === epoch && !isFirst) {
      this.#violation(`${id} changed the voters before committing a record in its epoch`);
    }
    if (isReady && uncommitted > 1) this.#violation(`${id} has ${uncommitted} uncommitted voter changes`);
  }

  /**
   * A leader has every batch that was committed in earlier epochs. Later epochs are exempt: it may learn of its
   * election late.
   */
  #checkCompleteness(node: RaftSimNode, epoch: number): void {
    for (const [baseOffset, batch] of this.committed) {
      if (baseOffset < node.disk.startOffset || (this.#committedIn.get(baseOffset) ?? 0) >= epoch) continue;
      const own = node.disk.log.find((stored) => stored.batch.baseOffset === baseOffset);
      if (own === undefined || !isSameBatch(own.batch, batch)) {
        return this.#violation(`leader completeness: ${node.id} leads without what was committed at ${baseOffset}`);
      }
    }
  }

  /** A majority must have every batch below the high watermark on disk. */
  #checkMajority(node: RaftSimNode, epoch: number, highWatermark: number, voters: readonly Voter[]): void {
    const last = node.disk.log.find(({ batch }) => endOf(batch) === highWatermark)?.batch;
    if (last === undefined) return;
    if (last.epoch !== epoch) this.#violation(`${node.id} commits ${highWatermark} of epoch ${last.epoch} by counting`);
    // A majority of the previous voter set also counts as committed.
    const sets = [
      voters,
      ...node.disk
        .shape()
        .voters.slice(-2)
        .map((each) => each.voters),
    ];
    if (sets.some((set) => this.#isMajority(set, last))) return;
    const holders = voters.filter(({ directoryId }) => this.disks.get(directoryId)?.holds(last) === true);
    const ids = holders.map(({ id }) => id).join(' ') || 'no voter';
    this.#violation(`majority reached high watermark: ${highWatermark} is on the disks of ${ids} only`);
  }

  #isMajority(voters: readonly Voter[], last: LogBatch): boolean {
    const holders = voters.filter(({ directoryId }) => this.disks.get(directoryId)?.holds(last) === true);
    return holders.length * 2 > voters.length;
  }

  #recordEpoch({ disk: { directoryId } }: RaftSimNode, epoch: number): void {
    this.#sentEpochs.set(directoryId, Math.max(epoch, this.#sentEpochs.get(directoryId) ?? 0));
  }

  #voted({ id, disk: { directoryId } }: RaftSimNode, epoch: number, candidate: string): void {
    const key = `${directoryId} e${epoch}`;
    const known = this.#votes.get(key);
    if (known === undefined) this.#votes.set(key, candidate);
    else if (known !== candidate)
      this.#violation(`one vote: ${id} votes for ${known} and ${candidate} in epoch ${epoch}`);
  }

  #violation(violation: string): void {
    if (!this.violations.includes(violation)) this.violations.push(violation);
  }
}

function namesOf(voters: readonly Voter[]): string {
  return voters.map(({ directoryId }) => directoryId).join(' ');
}

function isSameBatch(left: LogBatch, right: LogBatch): boolean {
  const { baseOffset, epoch, count, bytes } = left;
  const isSameHead = baseOffset === right.baseOffset && epoch === right.epoch && count === right.count;
  return isSameHead && bytes.length === right.bytes.length && bytes.every((byte, at) => byte === right.bytes[at]);
}
