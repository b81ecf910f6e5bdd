import { utf8 } from '@trunkline/kernel';
import { FRAME } from '../frames.js';
import type { Delivery, MessageHeaders, OutgoingMessage } from '../../core/engine.js';
import { type ReplyAddress, HEADER, headerNumber, parseReplyTo } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';

/** The maximum number of items that a caller may allow in flight. */
export const CREDIT_MAX = 1_024;

/** The heartbeat interval of a responder that has nothing else to send. */
export const HEARTBEAT_MS = 2_000;

/** A stream frame, parsed from untrusted headers. */
export interface StreamFrame {
  readonly kind: 'item' | 'end' | 'error';
  readonly streamId: string;
  readonly sequence: number;
  /** The responder's inbox. Set in its first frame. */
  readonly responder: ReplyAddress | undefined;
  /** The responder's heartbeat interval. Set in its first frame. */
  readonly aliveMs: number | undefined;
}

/** Parses a stream frame. Undefined if the delivery is not one. */
export function streamFrame(delivery: Delivery): StreamFrame | undefined {
  const { headers } = delivery;
  const streamId = streamIdOf(delivery);
  const position = frameSequence(headers);
  if (streamId === undefined || streamId.length > STREAM_ID_LENGTH_MAX || position === undefined) return undefined;
  const aliveMs = headerNumber(headers, HEADER.aliveMs);
  return { ...position, streamId, responder: parseReplyTo(headers), aliveMs };
}

/** The stream id of a frame of any type. */
export function streamIdOf({ headers }: Delivery): string | undefined {
  return headerText(headers, HEADER.streamId);
}

export const STREAM_ID_LENGTH_MAX = 128;

/** The type and sequence number of a frame. Undefined if it has none. */
export function frameSequence(headers: MessageHeaders): Pick<StreamFrame, 'kind' | 'sequence'> | undefined {
  const kind = headerText(headers, HEADER.frame);
  const sequence = headerNumber(headers, HEADER.sequence);
  if ((kind !== 'item' && kind !== 'end' && kind !== 'error') || sequence === undefined) return undefined;
  return { kind, sequence };
}

/** Allows the other side to have sent `credit` items in total. The frame is idempotent. */
export function creditFrame(to: ReplyAddress, streamId: string, credit: number): OutgoingMessage {
  const headers = new Map([
    [HEADER.correlationId as string, utf8(streamId)],
    [HEADER.frame as string, FRAME.credit],
    [HEADER.credit as string, utf8(String(credit))],
  ]);
  return { channel: to.channel, partition: to.partition, value: NOTHING, headers };
}

const NOTHING = new Uint8Array(0);
