import {
  type PeerFrame,
  type Refusal,
  type ReplyFrame,
  type RequestFrame,
  type RouterFrame,
  keyHash,
} from '@trunkline/call-router';
import { stringHash } from '@trunkline/kernel';
import { type Packable, packValues } from '../message-pack.js';

/** The first byte of each frame that the router publishes. */
export const FRAME_KINDS = {
  DELIVER: 1,
  REPLY: 2,
  REFUSED: 3,
  PRESENCE: 4,
  ATTACHED: 5,
  PROBE: 6,
  ABORT: 7,
  CALLER: 8,
} as const;

/** The size of a published frame, without its id and body. */
export const FRAME_HEAD_BYTES = 18;
/** Larger messages are fetched. A blocked process can fall a thousand messages behind before Redis disconnects it. */
export const INLINE_BYTES_MAX = 32 * 1024;
/** While a process can have at most this many unread requests or replies, that limit applies to each of them instead. */
export const UNREAD_FRAMES_MAX = 128;

/** A responder publishes a batch of replies itself if they have this size on average. */
export const DIRECT_FROM_BYTES = 4_096;

/** The router names the session that has sent the next `count` requests. */
export interface CallerNotice {
  readonly kind: 'caller';
  readonly session: string;
  readonly count: number;
}

/** A responder has published its reply to a caller's session. */
export interface PublishedNotice {
  readonly kind: 'published';
  readonly id: string;
  readonly caller: string;
}

/** What a session sends to the scripts. */
export type SessionFrame = PeerFrame | PublishedNotice;

/** Redis cannot keep one user from the keys that another may use, so the router does not tell logins apart. */
const OWNER = '';

/** Appends the seven values of a frame, which lua/scripts/route.lua describes. */
export function writeFrame(values: Packable[], frame: SessionFrame, process: string, publishedBytes: number): void {
  switch (frame.kind) {
    case 'request': {
      const hash = frame.key === null ? '' : keyHash(frame.key);
      values.push(frame.kind, frame.id, frame.remainingMs, Number(frame.isResent), frame.parent, hash, publishedBytes);
      return;
    }
    case 'reply':
      values.push(frame.kind, frame.id, 0, Number(frame.body !== null), '', '', publishedBytes);
      return;
    case 'published':
      values.push(frame.kind, frame.id, 0, 0, frame.caller, '', 0);
      return;
    case 'attach': {
      const hash = stringHash(process) >>> 0;
      values.push(frame.kind, '', frame.slots, Number(frame.isResumed), frame.state, hash, packValues(frame.running));
      return;
    }
    case 'find':
      values.push(frame.kind, frame.id, frame.remainingMs, 0, '', '', '');
      return;
    case 'decline':
      values.push(frame.kind, frame.id, 0, Number(frame.hasStarted), '', '', '');
      return;
    case 'cancel':
    case 'claim':
      values.push(frame.kind, frame.id, 0, 0, '', '', '');
      return;
    case 'check':
    case 'detach':
      values.push(frame.kind, '', 0, 0, '', '', '');
  }
}

export function hasMessage(frame: SessionFrame): frame is RequestFrame | ReplyFrame {
  return frame.kind === 'request' || frame.kind === 'reply';
}

export function publishedBytesOf({ id, body }: RequestFrame | ReplyFrame): number {
  return FRAME_HEAD_BYTES + Buffer.byteLength(id) + (body?.byteLength ?? 0);
}

/** Writes what the router publishes when it passes a frame on immediately. Returns the end. */
export function writePublished(out: Buffer, at: number, frame: RequestFrame | ReplyFrame): number {
  const { body } = frame;
  out[at] = frame.kind === 'request' ? FRAME_KINDS.DELIVER : FRAME_KINDS.REPLY;
  out[at + 1] = Number(frame.kind === 'reply' && body !== null);
  out.writeDoubleBE(frame.kind === 'request' ? frame.remainingMs : 0, at + 2);
  const idBytes = out.write(frame.id, at + 14);
  out.writeUInt32BE(idBytes, at + 10);
  const bodyAt = out.writeUInt32BE(body?.byteLength ?? 0, at + 14 + idBytes);
  if (body === null) return bodyAt;
  out.set(body, bodyAt);
  return bodyAt + body.byteLength;
}

/**
 * Decodes a message in the format of lua/lib/outbox.lua. The bodies are views of it.
 *
 * @throws {RangeError} if it has another format.
 */
export function readFrames(call: string, message: Buffer): (RouterFrame | CallerNotice)[] {
  const frames: (RouterFrame | CallerNotice)[] = [];
  for (let at = 0; at < message.length;) {
    const idEnd = at + 14 + message.readUInt32BE(at + 10);
    const end = idEnd + 4 + message.readUInt32BE(idEnd);
    if (end > message.length) throw new RangeError('the last frame is truncated');
    const id = message.toString('utf8', at + 14, idEnd);
    const body = message.subarray(idEnd + 4, end);
    frames.push(frameOf(message[at]!, call, id, message[at + 1] === 1, message.readDoubleBE(at + 2), body));
    at = end;
  }
  return frames;
}

function frameOf(
  kind: number,
  call: string,
  id: string,
  flag: boolean,
  number: number,
  body: Buffer,
): RouterFrame | CallerNotice {
  switch (kind) {
    case FRAME_KINDS.DELIVER:
      return { kind: 'deliver', call, id, owner: OWNER, remainingMs: number, isBorrowing: flag, body };
    case FRAME_KINDS.REPLY:
      return { kind: 'reply', call, id, body: flag ? body : null };
    case FRAME_KINDS.REFUSED:
      return { kind: 'refused', call, id, reason: body.toString() as Refusal };
    case FRAME_KINDS.PRESENCE:
      return { kind: 'presence', call, absentMs: number };
    case FRAME_KINDS.ATTACHED:
      return { kind: 'attached', call };
    case FRAME_KINDS.PROBE:
      return { kind: 'probe', call, id, owner: OWNER };
    case FRAME_KINDS.ABORT:
      return { kind: 'abort', call, id, owner: OWNER };
    case FRAME_KINDS.CALLER:
      return { kind: 'caller', session: id, count: number };
    default:
      throw new RangeError(`unknown frame kind ${kind}`);
  }
}
