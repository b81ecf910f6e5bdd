import { utf8 } from '@trunkline/kernel';
import { FRAME } from '../calls/frames.js';
import type { Delivery, MessageHeaders, OutgoingMessage } from '../core/engine.js';
import { type ReplyAddress, HEADER, headerNumber, parseReplyTo } from '../core/headers.js';
import { headerText } from '../core/message.js';

/** Items that a caller may allow to be under way. */
export const CREDIT_MAX = 1_024;

/** How often a responder that has nothing else to send says that it lives. */
export const HEARTBEAT_MS = 2_000;

/** What a frame of a stream says, read from untrusted headers. */
export interface StreamFrame {
  readonly kind: 'item' | 'end' | 'error';
  readonly streamId: string;
  readonly sequence: number;
  /** Where the responder listens; in its first frame. */
  readonly responder: ReplyAddress | undefined;
  /** How often the responder says at least something, ms; in its first frame. */
  readonly aliveMs: number | undefined;
  readonly delivery: Delivery;
}

/** A frame of a stream, undefined when it is none. */
export function streamFrame(delivery: Delivery): StreamFrame | undefined {
  const { headers } = delivery;
  const streamId = streamIdOf(delivery);
  const position = frameSequence(headers);
  if (streamId === undefined || streamId.length > STREAM_ID_LENGTH_MAX || position === undefined) return undefined;
  const aliveMs = headerNumber(headers, HEADER.aliveMs);
  return { ...position, streamId, responder: parseReplyTo(headers), aliveMs, delivery };
}

/** Which stream a frame belongs to, whatever it says. */
export function streamIdOf({ headers }: Delivery): string | undefined {
  return headerText(headers, HEADER.streamId);
}

export const STREAM_ID_LENGTH_MAX = 128;

/** What a frame is, and its number; undefined when it has none. */
export function frameSequence(headers: MessageHeaders): Pick<StreamFrame, 'kind' | 'sequence'> | undefined {
  const kind = headerText(headers, HEADER.frame);
  const sequence = headerNumber(headers, HEADER.sequence);
  if ((kind !== 'item' && kind !== 'end' && kind !== 'error') || sequence === undefined) return undefined;
  return { kind, sequence };
}

/** Allows the other end to have sent so many items since the stream began. Sent again it does no harm. */
export function creditFrame(to: ReplyAddress, streamId: string, credit: number): OutgoingMessage {
  const headers = new Map([
    [HEADER.correlationId as string, utf8(streamId)],
    [HEADER.frame as string, FRAME.credit],
    [HEADER.credit as string, utf8(String(credit))],
  ]);
  return { channel: to.channel, partition: to.partition, value: NOTHING, headers };
}

const NOTHING = new Uint8Array(0);
