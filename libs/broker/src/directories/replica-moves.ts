import { asError, SerialQueue, type Logger } from '@trunkline/kernel';
import { type LogIdentity, type MovableLog, MoveEnded, type PartitionLog } from '@trunkline/broker-log';
import { isOnline, type OnlineDirectory } from './log-directory.js';

/** A replica in one of this node's directories. */
export interface PlacedReplica {
  readonly identity: LogIdentity;
  readonly log: MovableLog;
  /** Changes when the replica is moved. */
  at: OnlineDirectory;
}

/** A copy of a replica in another directory, which will replace it. */
interface Move {
  readonly replica: PlacedReplica;
  readonly to: OnlineDirectory;
  readonly copy: PartitionLog;
  isStopped: boolean;
  /** Settles when the move no longer touches any log. */
  done: Promise<void>;
  hasStarted: boolean;
}

export interface ReplicaMovesOptions {
  readonly logger: Logger;
  /** replica.alter.log.dirs.io.max.bytes.per.second */
  readonly pace: (bytes: number) => Promise<void>;
  /** Called when a replica has moved to another directory. */
  readonly onMoved: (replica: PlacedReplica) => void;
}

/** The limit on queued moves for one directory. */
const WAITING_MAX = 100_000;
const ATTEMPTS_MAX = 5;

/** Moves replicas between the directories of this node, one at a time into each (KIP-113). */
export class ReplicaMoves {
  readonly #moves = new Map<PlacedReplica, Move>();
  readonly #queues = new Map<OnlineDirectory, SerialQueue>();

  readonly #decisions = new SerialQueue('replica move decisions', WAITING_MAX);

  constructor(private readonly options: ReplicaMovesOptions) {}

  /** Serializes the operations that start or cancel moves. */
  exclusively<T>(decide: () => Promise<T>): Promise<T> {
    return this.#decisions.run(decide);
  }

  /** The target directory and the copy of a replica that is being moved; undefined if it is not being moved. */
  of(replica: PlacedReplica): { readonly to: OnlineDirectory; readonly copy: PartitionLog } | undefined {
    const move = this.#moves.get(replica);
    return move?.to === replica.at ? undefined : move; // Already moved; the old directory is being cleaned up.
  }

  /**
   * Starts a move, or resumes an existing copy. Resolves when the copy is open; the move continues in the background.
   */
  async begin(replica: PlacedReplica, to: OnlineDirectory): Promise<void> {
    await this.#moves.get(replica)?.done;
    const copy = await to.logs.openFuture(replica.identity, replica.log.current.config);
    const move: Move = { replica, to, copy, isStopped: false, hasStarted: false, done: Promise.resolve() };
    this.#moves.set(replica, move);
    const queue = this.#queues.getOrInsertComputed(to, () => new SerialQueue(`moves to ${to.path}`, WAITING_MAX));
    void queue.run(async () => {
      if (move.isStopped) return;
      move.hasStarted = true;
      move.done = this.#run(move);
      await move.done;
    });
  }

  /** Cancels a move. Its copy is deleted unless it has already replaced the replica. */
  async cancel(replica: PlacedReplica): Promise<void> {
    const move = this.#moves.get(replica);
    if (move === undefined) return;
    await this.#stop(move);
    if (replica.at !== move.to && isOnline(move.to)) await move.to.logs.deleteLog(replica.identity);
  }

  /** Stops all moves from or to a failed directory. */
  stopAllIn(directory: OnlineDirectory): void {
    for (const move of this.#moves.values()) {
      if (move.to === directory || move.replica.at === directory) void this.#stop(move);
    }
  }

  /** Stops all moves. The next start resumes them. */
  async close(): Promise<void> {
    await Promise.all([...this.#moves.values()].map((move) => this.#stop(move)));
  }

  async #stop(move: Move): Promise<void> {
    move.isStopped = true;
    this.#moves.delete(move.replica);
    if (move.hasStarted) move.replica.log.endMove();
    await move.done;
  }

  /** Never rejects. */
  async #run(move: Move): Promise<void> {
    const { logger } = this.options;
    const { replica, to } = move;
    const name = `${replica.identity.topic}-${replica.identity.partition}`;
    for (let attempt = 1; attempt <= ATTEMPTS_MAX && !move.isStopped; attempt++) {
      try {
        await this.#move(move);
        break;
      } catch (reason) {
        if (reason instanceof MoveEnded) return;
        const why = asError(reason).message;
        logger.warn(`${name} could not be moved to ${to.path}`, { attempt, why });
        if (!isOnline(to) || !isOnline(replica.at)) break;
      }
    }
    this.#moves.delete(replica); // The copy stays, so the next start or request resumes it.
  }

  async #move({ replica, to, copy }: Move): Promise<void> {
    const { identity, log, at: from } = replica;
    await log.moveTo(copy, {
      pace: this.options.pace,
      commit: () => from.logs.mark(identity, 'replaced', true),
      revoke: () => from.logs.mark(identity, 'replaced', false),
    });
    replica.at = to;
    this.options.onMoved(replica);
    await this.#cleanUp(replica, from);
  }

  /** The order matters: after a crash in between, the markers tell the next start which copy is the replica. */
  async #cleanUp({ identity, at }: PlacedReplica, from: OnlineDirectory): Promise<void> {
    try {
      await at.logs.mark(identity, 'future', false);
      await from.logs.deleteLog(identity);
    } catch (reason) {
      const dir = `${from.path}/${identity.topic}-${identity.partition}`;
      this.options.logger.warn('could not delete the old copy of a moved replica; it stays until the next start', {
        dir,
        why: asError(reason).message,
      });
    }
  }
}
