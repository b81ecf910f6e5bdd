import {
  ApiError,
  type Clock,
  type Crc32c,
  type NodeId,
  type Random,
  type Timer,
  type Uuid,
  concatBytes,
  offset,
  sleep,
} from '@trunkline/kernel';
import type { LogCleaner } from '@trunkline/broker-log';
import { type LoadedImage, type MetadataManager, encodeSnapshot, recordsOf } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import type { ReplicaManager } from '../replica/replica-manager.js';
import type { AdminGate } from '../core/admin-gate.js';
import { CommitHold, HOLD_MS_MAX } from './commit-hold.js';
import { NodeCut } from './node-cut.js';
import type { Cut, ReadRequest } from './ports.js';
import { asSingleNode } from './single-node.js';

export interface BackupSessionsOptions {
  readonly config: Pick<BrokerConfig, 'nodeId'>;
  readonly metadata: MetadataManager;
  readonly replicas: ReplicaManager;
  readonly cleaner: Pick<LogCleaner, 'pause'> | undefined;
  readonly adminGate: AdminGate;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
}

interface Session {
  readonly id: Uuid;
  readonly end: () => void;
  idleTimer: Timer | undefined;
  requestsInFlight: number;
  cut?: NodeCut;
  hold?: CommitHold;
}

/** The response to each step of a cluster's cut. */
interface Participant {
  readonly backupSessionId: Uuid;
  /** The brokers that are not fenced, which must all take part. */
  readonly brokerIds: readonly NodeId[];
}

const SESSIONS_MAX = 4;
const SESSION_REQUESTS_MAX = 8;
const SESSION_IDLE_MS_MAX = 300_000;
const READ_BYTES_MAX = 8 * 1024 * 1024;
const METADATA_WAIT_MS_MAX = 10_000;
const METADATA_POLL_MS = 2;

/**
 * Serves this node's part of backups; see docs/internals/backups.md.
 *
 * A session pauses compaction, which could otherwise remove a record of the cut in favor of a later one. Retention
 * and topic deletion continue, so a stalled backup cannot keep their disk space.
 */
export class BackupSessions {
  readonly #sessions = new Map<Uuid, Session>();

  constructor(private readonly options: BackupSessionsOptions) {}

  /**
   * Cuts a single broker, and resolves once its records are on disk. An unknown session id opens a session, which ends when
   * `closed` is aborted or after five idle minutes.
   */
  async cut(sessionId: Uuid, closed: AbortSignal): Promise<Cut> {
    if (this.options.metadata.image.brokers.size > 1) {
      const advice = 'back it up with "trunkline backup create" of the same release as the brokers';
      throw new ApiError('INVALID_REQUEST', `the cluster has several brokers; ${advice}`);
    }
    const backupSessionId = await this.#openLogs(sessionId, closed);
    return this.#serve(backupSessionId, (session) =>
      this.#withNewCut(session, (cut) => {
        if (cut.image.brokers.size > 1) throw new ApiError('INVALID_REQUEST', 'a broker has joined during the cut');
        return this.#complete(session, cut);
      }),
    );
  }

  /** The first step of a cluster's cut: continues or opens a session as {@link cut} does, and pauses admin requests. */
  async open(sessionId: Uuid, closed: AbortSignal): Promise<Participant> {
    const { metadata, adminGate } = this.options;
    const id = await this.#openLogs(sessionId, closed);
    await adminGate.pause();
    return participant(id, metadata.image as LoadedImage);
  }

  /** The second step: cuts the logs that this node leads, and holds their commits. */
  hold(sessionId: Uuid): Promise<Participant> {
    return this.#serve(sessionId, (session) => {
      session.hold?.release();
      return this.#withNewCut(session, async ({ image, ranges }) => {
        if (!this.#sessions.has(sessionId)) throw sessionEnded();
        // Overlapping holds would add up to a longer stall.
        if ([...this.#sessions.values()].some(({ hold }) => hold?.isActive)) {
          throw new ApiError('BROKER_NOT_AVAILABLE', 'another backup is taking a cut');
        }
        session.hold = new CommitHold([...ranges.keys()], this.options.clock);
        return participant(sessionId, image);
      });
    });
  }

  /** The last step: resumes commits. Rejects if any may have happened since the hold, or the metadata has changed. */
  release(sessionId: Uuid): Promise<Cut & Participant> {
    return this.#serve(sessionId, async (session) => {
      const { cut, hold } = session;
      this.options.adminGate.resumeSoon();
      if (cut === undefined || hold?.isActive !== true) {
        const advice = 'run the backup closer to the cluster, or when it is less busy';
        throw new ApiError('REQUEST_TIMED_OUT', `not every node responded within ${HOLD_MS_MAX} ms; ${advice}`);
      }
      hold.release();
      if (this.options.replicas.image !== cut.image) throw metadataChanging();
      return this.#complete(session, cut);
    });
  }

  /**
   * Reads whole batches. Rejects with FETCH_SESSION_ID_NOT_FOUND, UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION,
   * NOT_LEADER_OR_FOLLOWER or OFFSET_OUT_OF_RANGE if the backup needs a new cut.
   */
  async read(request: ReadRequest): Promise<Uint8Array> {
    const { backupSessionId, topicId, partition: index, fromOffset, untilOffset, maxBytes } = request;
    if (![fromOffset, untilOffset, maxBytes].every((value) => Number.isSafeInteger(value) && value >= 0)) {
      throw new ApiError('INVALID_REQUEST', 'fromOffset, untilOffset and maxBytes must be non-negative integers');
    }
    return this.#serve(backupSessionId, async ({ cut }) => {
      const partition = this.options.replicas.findById(topicId, index);
      if (typeof partition === 'string') throw new ApiError(partition, `partition ${index} of topic id ${topicId}`);
      try {
        const bytesMax = Math.min(maxBytes, READ_BYTES_MAX);
        const { chunks } = await partition.read(offset(fromOffset), offset(untilOffset), bytesMax, true);
        if (cut?.ranges.get(partition)?.leaderEpoch !== partition.leaderEpoch) {
          // In a later epoch, the log may have been truncated or replaced.
          throw new ApiError('NOT_LEADER_OR_FOLLOWER', `the leader of ${partition.name} has changed since the cut`);
        }
        return chunks.length === 1 ? new Uint8Array(chunks[0]!) : concatBytes(chunks); // Chunks may be shared memory.
      } catch (reason) {
        throw partition.ended ?? reason; // The log of a deleted topic only reports that it is closed.
      }
    });
  }

  /** Returns the id of the session, which is new if `sessionId` is unknown. */
  async #openLogs(sessionId: Uuid, closed: AbortSignal): Promise<Uuid> {
    const { id } = this.#sessions.get(sessionId) ?? this.#open(closed);
    await this.#serve(id, async () => this.options.replicas.whenOpen(null));
    return id;
  }

  #open(closed: AbortSignal): Session {
    const { cleaner, random } = this.options;
    if (closed.aborted) throw new ApiError('NETWORK_EXCEPTION', 'the connection has closed');
    if (this.#sessions.size >= SESSIONS_MAX) {
      throw new ApiError('THROTTLING_QUOTA_EXCEEDED', `${SESSIONS_MAX} backups are already running`);
    }
    const resumeCompaction = cleaner?.pause();
    const end = (): void => {
      if (!this.#sessions.delete(session.id)) return;
      closed.removeEventListener('abort', end);
      session.idleTimer?.cancel();
      session.hold?.release();
      resumeCompaction?.();
    };
    const session: Session = { id: random.uuid(), end, idleTimer: undefined, requestsInFlight: 0 };
    this.#sessions.set(session.id, session);
    closed.addEventListener('abort', end);
    return session;
  }

  async #serve<T>(sessionId: Uuid, handle: (session: Session) => Promise<T>): Promise<T> {
    const session = this.#sessions.get(sessionId);
    if (session === undefined) throw sessionEnded();
    if (session.requestsInFlight >= SESSION_REQUESTS_MAX) {
      throw new ApiError('THROTTLING_QUOTA_EXCEEDED', `a backup may have ${SESSION_REQUESTS_MAX} requests in flight`);
    }
    session.idleTimer?.cancel();
    session.idleTimer = this.options.clock.after(SESSION_IDLE_MS_MAX, session.end);
    session.requestsInFlight += 1;
    const result = await handle(session).finally(() => (session.requestsInFlight -= 1));
    // Compaction may have resumed during the request.
    if (!this.#sessions.has(sessionId)) throw sessionEnded();
    return result;
  }

  /** Waits until the replicas have applied the metadata. `use` runs in the same tick as the cut. */
  async #withNewCut<T>(session: Session, use: (cut: NodeCut) => Promise<T>): Promise<T> {
    const { config, metadata, replicas, clock } = this.options;
    const deadlineMs = clock.monotonicMs() + METADATA_WAIT_MS_MAX;
    while (replicas.image !== metadata.image) {
      if (clock.monotonicMs() > deadlineMs) throw metadataChanging();
      await sleep(clock, METADATA_POLL_MS);
    }
    session.cut = new NodeCut(metadata.image as LoadedImage, config.nodeId, replicas, clock);
    return use(session.cut);
  }

  /** A cluster is described as its broker with the lowest id, so every backup is restored in the same way. */
  async #complete({ id }: Session, cut: NodeCut): Promise<Cut & Participant> {
    const { config, crc32c } = this.options;
    const { image, timestampMs, ranges } = cut;
    await cut.whenDurable();
    const nodeId = Math.min(config.nodeId, ...image.brokers.keys()) as NodeId;
    const records = image.brokers.size > 1 ? asSingleNode(image, nodeId) : recordsOf(image);
    return {
      ...participant(id, image),
      clusterId: image.clusterId,
      nodeId,
      timestampMs,
      metadataEndOffset: image.endOffset,
      metadata: encodeSnapshot(records, 0, crc32c), // Without a time, equal metadata is stored once.
      logs: [...ranges.values()],
    };
  }
}

function participant(backupSessionId: Uuid, { brokers }: LoadedImage): Participant {
  return { backupSessionId, brokerIds: [...brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => id) };
}

function sessionEnded(): ApiError {
  return new ApiError('FETCH_SESSION_ID_NOT_FOUND', 'the backup session has ended');
}

function metadataChanging(): ApiError {
  return new ApiError('REQUEST_TIMED_OUT', 'the metadata keeps changing');
}
