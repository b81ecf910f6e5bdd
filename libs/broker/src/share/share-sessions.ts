import { ApiError } from '@trunkline/kernel';
import type { WaitingConnection } from '../replica/purgatory.js';
import type { ShareMemory } from './share-memory.js';
import type { SharePartitions } from './share-partitions.js';
import { ShareSession } from './share-session.js';

/** The session epochs that open and close a session. */
export const OPEN_EPOCH = 0;
export const CLOSE_EPOCH = -1;
const EPOCH_MAX = 2_147_483_647;

/** The share sessions of a broker, one for each member of a group. A session closes with the connection that opened it. */
export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>();
  readonly #byConnection = new Map<number, Set<ShareSession>>();

  constructor(
    private readonly leaders: SharePartitions,
    private readonly memory: ShareMemory,
    /** group.share.max.share.sessions */
    private readonly sessionsMax: number,
  ) {}

  get size(): number {
    return this.#sessions.size;
  }

  /**
   * Opens a session without partitions. A member that already has one keeps its locks.
   *
   * @throws {ApiError} SHARE_SESSION_LIMIT_REACHED
   */
  open(groupId: string, memberId: string, connection: WaitingConnection): ShareSession {
    if (connection.closed.aborted) throw new ApiError('SHARE_SESSION_NOT_FOUND', 'the connection has closed');
    let session = this.#sessions.get(idOf(groupId, memberId));
    if (session === undefined) {
      if (this.#sessions.size >= this.sessionsMax) {
        throw new ApiError(
          'SHARE_SESSION_LIMIT_REACHED',
          `this broker has ${this.sessionsMax} share sessions; raise group.share.max.share.sessions`,
        );
      }
      session = new ShareSession(groupId, memberId, this.leaders, this.memory);
      this.#sessions.set(idOf(groupId, memberId), session);
    }
    session.stopFetch?.();
    session.forgetAll();
    session.epoch = 1;
    this.#byConnection.get(session.connectionId)?.delete(session);
    session.connectionId = connection.connectionId;
    this.#sessionsOf(connection).add(session);
    return session;
  }

  /**
   * Returns the session for its next request or for the one that closes it, and advances its epoch.
   *
   * @throws {ApiError} SHARE_SESSION_NOT_FOUND, INVALID_SHARE_SESSION_EPOCH
   */
  resume(groupId: string, memberId: string, epoch: number): ShareSession {
    const session = this.#sessions.get(idOf(groupId, memberId));
    if (session === undefined) throw new ApiError('SHARE_SESSION_NOT_FOUND', 'the member has no share session');
    if (epoch === CLOSE_EPOCH) return session;
    if (epoch !== session.epoch) {
      throw new ApiError('INVALID_SHARE_SESSION_EPOCH', `expected session epoch ${session.epoch}, got ${epoch}`);
    }
    session.epoch = epoch === EPOCH_MAX ? 1 : epoch + 1;
    return session;
  }

  /** Closes a session and releases its member's records. */
  close(session: ShareSession): void {
    if (session.isClosed) return;
    this.#sessions.delete(idOf(session.groupId, session.memberId));
    this.#byConnection.get(session.connectionId)?.delete(session);
    session.close();
  }

  #sessionsOf({ connectionId, closed }: WaitingConnection): Set<ShareSession> {
    const known = this.#byConnection.get(connectionId);
    if (known !== undefined) return known;
    const sessions = new Set<ShareSession>();
    this.#byConnection.set(connectionId, sessions);
    const onClosed = (): void => {
      this.#byConnection.delete(connectionId);
      for (const session of sessions) this.close(session);
    };
    closed.addEventListener('abort', onClosed, { once: true });
    return sessions;
  }
}

function idOf(groupId: string, memberId: string): string {
  return `${memberId.length}:${memberId}${groupId}`;
}
