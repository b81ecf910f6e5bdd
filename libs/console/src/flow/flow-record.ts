import { HEADER } from '@trunkline/bus';
import { positionOf } from '@trunkline/bus/internal';
import type { ChannelRange } from '@trunkline/bus/engine';
import type { MessageSummary } from '../payloads/api-types.js';
import { utf8Prefix } from '../payloads/bytes-view.js';
import type { PayloadDecoder, StoredMessage } from '../payloads/decoder.js';
import { shortHeader } from '../payloads/message-identity.js';
import type { FlowStep } from './api-types.js';

const MAX_ERROR_BYTES = 500;

/** What a flow keeps of a stored message. One message can have several: delayed copies, dead letters and redrives. */
export interface FlowRecord {
  /** A message from another client may have no id. Its position then serves as one, as it does in the bus. */
  readonly id: string;
  readonly message: MessageSummary;
  readonly step: FlowStep;
  readonly isHidden: boolean;
  readonly rootId: string | undefined;
  readonly causeId: string | undefined;
  /** The channel that the message was sent to, and its kind there. */
  readonly destination: string;
  readonly destinationKind: MessageSummary['kind'];
  /** When the message was created, which may be long before this copy was stored. */
  readonly createdAtMs: number;
  readonly source: string | undefined;
  readonly jobId: string | undefined;
  /** For a request, the channel of its replies. */
  readonly inbox: string | undefined;
  /** For a reply, the type of its frame. */
  readonly frame: string | undefined;
}

export function flowRecord(stored: StoredMessage, decoder: PayloadDecoder): FlowRecord {
  const header = (name: string): string | undefined => shortHeader(stored.headers, name);
  const message = decoder.summary(stored);
  const origin = message.kind === 'dead-letter' ? header(HEADER.originChannel) : undefined;
  const destination = origin ?? header(HEADER.delayFor) ?? stored.channel;
  const times = [Date.parse(header(HEADER.ceTime) ?? ''), Number(origin && header(HEADER.originTimestamp))];
  const originPosition = origin && `${origin}/${header(HEADER.originPartition)}/${header(HEADER.originOffset)}`;
  return {
    id: message.id ?? originPosition ?? positionOf(message),
    message,
    step: stepOf(stored, message),
    isHidden: stored.hidden !== undefined,
    rootId: header(HEADER.rootId),
    causeId: header(HEADER.causeId),
    destination,
    destinationKind: message.kind === 'delayed' ? 'job' : decoder.kindOf({ ...stored, channel: destination }),
    createdAtMs: Math.min(sentAtMs(stored), ...times.filter((timeMs) => Number.isInteger(timeMs) && timeMs > 0)),
    source: header(HEADER.ceSource)?.replace(/^\//, ''),
    jobId: header(HEADER.jobId),
    inbox: (header(HEADER.replyTo) ?? header(HEADER.recorded))?.split(':')[0],
    frame: header(HEADER.frame),
  };
}

/** The range of the one message that an id names, if the id is a position. */
export function rangeOfId(id: string): ChannelRange | undefined {
  const [, channel, partition, offset] = /^([a-zA-Z0-9._-]{1,249})\/(\d{1,9})\/(\d{1,15})$/.exec(id) ?? [];
  if (channel === undefined) return undefined;
  return { channel, partition: Number(partition), start: Number(offset), end: Number(offset) + 1 };
}

/** The copy of a routed request or reply is written a little after the original was sent. */
function sentAtMs({ headers, timestampMs }: StoredMessage): number {
  const atMs = Number(shortHeader(headers, HEADER.sentAt));
  return Number.isInteger(atMs) && atMs > 0 ? Math.min(atMs, timestampMs) : timestampMs;
}

function stepOf(stored: StoredMessage, message: MessageSummary): FlowStep {
  const { headers } = stored;
  const atMs = sentAtMs(stored);
  const header = (name: string): string => shortHeader(headers, name) ?? '';
  const failure = (): Pick<FlowStep, 'error'> => {
    const text = utf8Prefix(headers.get(HEADER.errorText) ?? new Uint8Array(), MAX_ERROR_BYTES) ?? '';
    return { error: { code: header(HEADER.errorCode), message: text } };
  };
  const step = { atMs, message };
  if (message.kind === 'dead-letter') {
    const attempt = Number(header(HEADER.errorAttempts)) || 0;
    return { ...step, type: 'dead-letter', group: header(HEADER.originGroup), attempt, ...failure() };
  }
  // The job store keeps a delayed job in its queue.
  const isEarly = header(HEADER.delayFor) === message.channel && Number(header(HEADER.notBefore)) > atMs;
  if (message.kind === 'delayed' || (isEarly && !headers.has(HEADER.forGroup))) {
    return { ...step, type: 'delayed', durationMs: Math.max(0, Number(header(HEADER.notBefore)) - atMs) || 0 };
  }
  if (message.kind === 'reply') return { ...step, type: 'reply', ...(header(HEADER.frame) === 'error' && failure()) };
  if (headers.has(HEADER.forGroup)) return { ...step, type: 'redrive', group: header(HEADER.forGroup) };
  return { ...step, type: 'sent' };
}
