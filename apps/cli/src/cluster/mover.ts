import { nameOfPartition } from '@trunkline/kafka-client';
import { formatBytes } from '../core/bytes.js';
import { CliError } from '../core/errors.js';
import { Disks } from './disks.js';
import { type PlannedMove, addedReplicas } from './moves.js';
import { type Operation, counted } from './operation.js';
import { type OngoingMove, ongoingMoves, valuesOfExisting } from './partitions.js';
import { type ClusterState, readClusterState } from './state.js';
import { permanentlyThrottled, removeThrottles, throttle } from './throttles.js';

/** Plans all moves that are still needed. Throws CliError if the cluster is in no state for them. */
export type Planner = (state: ClusterState, disks: Disks) => PlannedMove[];

/** Bounds the extra disk space and the size of the throttle configs. */
const BATCH_PARTITIONS = 100;
/** A batch whose remaining bytes have not fallen for this long is reported as stalled. */
const STALL_MS = 30_000;

/**
 * Moves replicas in throttled batches until the planner has no more moves.
 *
 * It keeps no state of its own: each batch is planned from the cluster's current state, after the moves in progress have
 * completed. So a run that was interrupted is continued by the next one.
 */
export class Mover {
  #permanent: ReadonlySet<string> = new Set();
  /** The last change that was sent. An interruption must wait for it, or the change could follow its own cleanup. */
  #change: Promise<unknown> = Promise.resolve();
  #isThrottling = false;
  #moved = 0;

  constructor(
    private readonly operation: Operation,
    private readonly bytesPerSecond: number,
    /** Runs before each batch and at each poll. It ends the run by rejecting. */
    private readonly checkCancelled?: () => Promise<void>,
  ) {}

  /** Resolves with the number of partitions that were changed, and the state in which no move was left. */
  async run(plan: Planner): Promise<{ readonly moved: number; readonly state: ClusterState }> {
    const { operation } = this;
    this.#permanent = await permanentlyThrottled(operation.admin);
    const [throttled] = this.#permanent;
    if (throttled !== undefined) {
      operation.note(`topic ${throttled} has a permanent throttle, so the brokers' rates apply instead of --throttle`);
    }
    operation.session.shutdown.addCleanup(() => this.#detach());
    for (;;) {
      const state = await readClusterState(operation);
      if (state.moves.length > 0) {
        // If they are throttled already, this broker has not yet applied the end of moves that another reported.
        if (!this.#isThrottling) {
          operation.note(`waiting for ${counted(state.moves.length, 'move')} that started earlier`);
          await this.#throttle(state.moves.map(asPlanned));
        }
        await this.#complete(0);
        continue;
      }
      const disks = await readDisks(operation, state);
      const moves = plan(state, disks);
      // This also removes the throttle of a run that was interrupted.
      await this.#send(() => removeThrottles(operation.admin, this.#permanent));
      this.#isThrottling = false;
      await this.checkCancelled?.();
      if (moves.length === 0) return { moved: this.#moved, state };
      await this.#runBatch(moves, disks);
    }
  }

  async #runBatch(moves: readonly PlannedMove[], disks: Disks): Promise<void> {
    const { admin } = this.operation;
    const copies = moves.filter((move) => addedReplicas(move).length > 0);
    // The order of replicas is final only in the plan of the last batch.
    const batch = copies.length > BATCH_PARTITIONS ? copies.slice(0, BATCH_PARTITIONS) : moves;
    if (copies.length > 0) await this.#throttle(copies.slice(0, BATCH_PARTITIONS));
    for (let at = 0; at < batch.length; at += BATCH_PARTITIONS) {
      const part = batch.slice(at, at + BATCH_PARTITIONS);
      valuesOfExisting(await this.#send(() => admin.cluster.alterReassignments(part)));
    }
    this.#moved += batch.length;
    await this.#complete(moves.length - batch.length, disks.bytesToCopy(copies.slice(BATCH_PARTITIONS)));
  }

  async #throttle(moves: readonly PlannedMove[]): Promise<void> {
    this.#isThrottling = true;
    await this.#send(() => throttle(this.operation.admin, moves, this.bytesPerSecond, this.#permanent));
  }

  #send<T>(change: () => Promise<T>): Promise<T> {
    this.operation.session.signal.throwIfAborted();
    const sent = change();
    this.#change = sent.catch(() => {});
    return sent;
  }

  /** Waits until no move is in progress. The arguments are the work of later batches. */
  async #complete(laterPartitions: number, laterBytes = 0): Promise<void> {
    const { operation } = this;
    const { admin } = operation;
    let best = { left: Number.POSITIVE_INFINITY, atMs: performance.now() };
    for (let moves = await ongoingMoves(admin); moves.length > 0; moves = await ongoingMoves(admin)) {
      await this.checkCancelled?.();
      const live = (await admin.cluster.describe()).brokers.map(({ nodeId }) => nodeId);
      const bytes = (await Disks.read(admin, live, moves)).bytesToCopy(moves.map(asPlanned));
      const partitions = counted(moves.length + laterPartitions, 'partition');
      operation.progress(`moving replicas: ${partitions} and ${formatBytes(bytes + laterBytes)} left`);
      if (bytes + moves.length < best.left) best = { left: bytes + moves.length, atMs: performance.now() };
      if (performance.now() - best.atMs > STALL_MS) {
        operation.note(`no progress for ${STALL_MS / 1000} s: ${stallReason(moves, live)}`);
        best = { ...best, atMs: performance.now() };
      }
      await operation.nextPoll();
    }
    operation.endProgress();
  }

  /** After an error or a signal, the moves in progress continue, because cancelling one discards what it has copied. */
  async #detach(): Promise<void> {
    if (!this.#isThrottling) return;
    const { operation } = this;
    await this.#change;
    const { length } = await ongoingMoves(operation.admin);
    if (length === 0) return await removeThrottles(operation.admin, this.#permanent);
    const revert = 'or revert with "trunkline reassign cancel" and "trunkline reassign finish"';
    operation.note(
      `the brokers continue ${counted(length, 'throttled move')}; run the command again to finish, ${revert}`,
    );
  }
}

/** The directories of all live brokers. */
export function readDisks({ admin }: Operation, { brokers }: ClusterState): Promise<Disks> {
  return Disks.read(
    admin,
    brokers.flatMap(({ nodeId, isFenced }) => (isFenced ? [] : [nodeId])),
  );
}

/** The state once the moves in progress have completed, for showing a plan before they have. */
export function afterOngoingMoves(state: ClusterState): ClusterState {
  const targets = new Map(state.moves.map((move) => [nameOfPartition(move), asPlanned(move).replicas]));
  const partitions = state.partitions.map((one) => ({
    ...one,
    replicas: targets.get(nameOfPartition(one)) ?? one.replicas,
  }));
  return { ...state, partitions, moves: [] };
}

/** Throws CliError if a partition that has to move has no leader to copy from. */
export function requireLeaders({ partitions }: ClusterState, moves: readonly PlannedMove[]): void {
  const moving = new Set(moves.map(nameOfPartition));
  const offline = partitions.find((one) => one.leader === undefined && moving.has(nameOfPartition(one)));
  if (offline === undefined) return;
  const advice = `start one of its brokers (${offline.replicas.join(', ')}), or delete the topic`;
  throw new CliError(`${nameOfPartition(offline)} has no leader, so its records cannot be copied; ${advice}`);
}

function asPlanned({ topic, partition, replicas, adding, removing }: OngoingMove): PlannedMove {
  const without = (ids: readonly number[]): number[] => replicas.filter((id) => !ids.includes(id));
  return { topic, partition, from: without(adding), replicas: without(removing) };
}

function stallReason(moves: readonly OngoingMove[], live: readonly number[]): string {
  const down = moves.flatMap((move) => asPlanned(move).replicas).find((id) => !live.includes(id));
  if (down !== undefined) return `node ${down} is down; start it, or interrupt this command and decommission it`;
  return `${nameOfPartition(moves[0]!)} may be written faster than it is copied; try a higher --throttle`;
}
