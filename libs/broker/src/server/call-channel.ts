import { EMPTY_BYTES, type Link } from '@trunkline/kernel';
import type { Authenticator } from './authenticator.js';
import { IN_PROCESS_HOST } from './in-process-link.js';
import type { CloseReason } from './metrics.js';

/** What a call session needs of its connection. */
export interface CallTransport {
  readonly isInProcess: boolean;
  /** The bytes that were written and that the peer has not read. */
  pendingBytes(): number;
  /** False during a login, and after the login has expired. */
  isLoggedIn(): boolean;
  write(chunks: readonly Uint8Array[], bytes: number): void;
  /** Reads no further frame for this long. */
  mute(ms: number): void;
  drop(reason: CloseReason, why: string): void;
}

/** A call session as its connection sees it. No method throws. */
export interface CallTraffic {
  readonly linkId: string;
  /** Handles a batch of call frames. */
  receive(batch: Uint8Array): void;
  /** The peer has sent its heartbeat. */
  heard(): void;
  /** Called about once a second, except while the broker itself delays the peer's frames. */
  checkSilence(): void;
  /** The peer has read everything, or has logged in again. */
  resume(): void;
  close(): void;
}

/** The place of a connection's call session, which the handler of OpenCalls fills. */
export interface CallChannel {
  readonly transport: CallTransport;
  session: CallTraffic | undefined;
}

export function createCallChannel(
  link: Link,
  authenticator: Authenticator | undefined,
  controls: Pick<CallTransport, 'write' | 'mute' | 'drop'>,
): CallChannel {
  const transport: CallTransport = {
    ...controls,
    isInProcess: link.remote.startsWith(IN_PROCESS_HOST),
    pendingBytes: () => link.pendingBytes,
    isLoggedIn: () => authenticator?.intercepts(EMPTY_BYTES) !== true,
  };
  return { transport, session: undefined };
}
