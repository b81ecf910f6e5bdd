import { HEADER } from '@trunkline/bus';
import type { AnnouncedCodec, AnnouncedContract } from '@trunkline/bus/engine';
import { type ShownRecord, messageVersion } from '@trunkline/bus/internal';
import { baseOf, hasRole, isDelayLog } from '@trunkline/kernel';
import type { MessageKind, MessageSummary, MessageView, PayloadView } from './api-types.js';
import { bytesView, utf8Prefix } from './bytes-view.js';
import { messageId, shortHeader } from './message-identity.js';
import { MAX_DECODED_BYTES, type PayloadSource, payloadView } from './payload-view.js';
import type { Redaction } from './redaction.js';
import { codecOfKind, eventKindOf } from './event-kinds.js';

/** The announced contracts. */
export interface ContractSource {
  contract(name: string): AnnouncedContract | undefined;
  contracts(): ReadonlyMap<string, AnnouncedContract>;
}

export type StoredMessage = ShownRecord;

type ChannelMessage = Pick<StoredMessage, 'channel' | 'headers'>;

const DEFAULT_PAYLOAD_LENGTH = 65_536;
const PREVIEW_LENGTH = 200;
const MAX_KEY_BYTES = 256;
const MAX_HEADER_BYTES = 8_192;
const MAX_HEADERS = 200;
const PROTOBUF_TYPE_PREFIX = 'application/protobuf; messageType=';

/** Converts stored messages to what the page shows, decoding their payloads by the announced contracts. */
export class PayloadDecoder {
  constructor(
    private readonly source: ContractSource,
    readonly redaction?: Redaction,
  ) {}

  /** The contract of a message, also while it is delayed or dead-lettered. A reply does not name its contract. */
  contractOf({ channel, headers }: ChannelMessage): AnnouncedContract | undefined {
    const name =
      (isDeadLetter({ channel, headers }) ? shortHeader(headers, HEADER.originChannel) : undefined) ??
      shortHeader(headers, HEADER.delayFor) ??
      channel;
    return this.source.contract(name) ?? this.source.contract(baseOf(name, 'high'));
  }

  /** The codec of a message. The protobuf type in its content type takes precedence over its contract. */
  codecOf(message: ChannelMessage): AnnouncedCodec | undefined {
    const contract = this.contractOf(message);
    const own = codecOfKind(contract, eventKindOf(message.headers, contract)) ?? contract?.payload;
    const contentType = shortHeader(message.headers, HEADER.contentType);
    if (contentType?.startsWith(PROTOBUF_TYPE_PREFIX) !== true) return own;
    const typeName = contentType.slice(PROTOBUF_TYPE_PREFIX.length);
    if (own?.protobuf?.typeName === typeName) return own;
    for (const { payload, reply } of this.source.contracts().values()) {
      if (payload.protobuf?.typeName === typeName) return payload;
      if (reply?.protobuf?.typeName === typeName) return reply;
    }
    return undefined;
  }

  /** Decodes a value that is not a message of a channel, such as a reply or the result of a job. */
  payload(source: PayloadSource, codec: AnnouncedCodec | undefined): PayloadView {
    return payloadView(source, codec, { maxLength: DEFAULT_PAYLOAD_LENGTH, redaction: this.redaction });
  }

  /** What a search may look at. Otherwise a redacted value could be guessed, one character at a time. */
  searchable<M extends PayloadSource>(message: M, channel: string): M {
    const { redaction } = this;
    if (redaction === undefined) return message;
    const codec = this.codecOf({ channel, headers: message.headers });
    const view = payloadView(message, codec, { maxLength: MAX_DECODED_BYTES, isCompact: true, redaction });
    const value = 'text' in view ? Buffer.from(view.text) : null;
    return { ...message, value, headers: redaction.headers(message.headers) };
  }

  summary(message: StoredMessage): MessageSummary {
    const { channel, partition, offset, timestampMs, key, value, headers } = message;
    const id = messageId(headers);
    const eventKind = eventKindOf(headers, this.contractOf(message));
    const version = messageVersion(headers) ?? 1;
    const payload = payloadView(message, this.codecOf(message), {
      maxLength: PREVIEW_LENGTH,
      isCompact: true,
      redaction: this.redaction,
    });
    return {
      channel,
      partition,
      offset,
      timestampMs,
      kind: this.kindOf(message),
      ...(eventKind !== undefined && { eventKind }),
      ...(version > 1 && { version }),
      ...(id !== undefined && { id }),
      key: key === null ? null : bytesView(key, MAX_KEY_BYTES),
      // A substring would keep the whole decoded payload in memory for as long as the summary lives.
      preview: Buffer.from(framePreview(message) ?? previewOf(payload)).toString(),
      bytes: value?.byteLength ?? 0,
    };
  }

  /** `maxLength` limits the text of the payload. */
  view(message: StoredMessage, maxLength = DEFAULT_PAYLOAD_LENGTH): MessageView {
    const { key, headers, hidden } = message;
    const contentType = shortHeader(headers, HEADER.contentType);
    const contract = this.contractOf(message)?.name;
    const all = hidden === 'letter' ? [] : [...(this.redaction?.headers(headers) ?? headers)];
    const shown = all.slice(0, MAX_HEADERS);
    return {
      ...this.summary(message),
      key: key === null ? null : bytesView(key, MAX_HEADER_BYTES),
      ...(contract !== undefined && { contract }),
      ...(contentType !== undefined && { contentType }),
      headers: shown.map(([name, value]) => ({ name: name.slice(0, 256), ...bytesView(value, MAX_HEADER_BYTES) })),
      omittedHeaders: all.length - shown.length,
      payload: payloadView(message, this.codecOf(message), { maxLength, redaction: this.redaction }),
    };
  }

  kindOf(message: ChannelMessage): MessageKind {
    const { channel, headers } = message;
    if (isDeadLetter(message)) return 'dead-letter';
    if (isDelayLog(channel)) return 'delayed';
    if (headers.has(HEADER.correlationId)) return hasRole(channel, 'inbox') ? 'reply' : 'request';
    const kind = this.contractOf(message)?.kind;
    if (kind === 'queue' || headers.has(HEADER.jobId)) return 'job';
    return kind === 'topic' ? 'event' : 'message';
  }
}

function isDeadLetter({ channel, headers }: ChannelMessage): boolean {
  return hasRole(channel, 'dead') && headers.has(HEADER.originChannel);
}

/** The frames of a call, other than replies and items, say what they have to say in their headers. */
function framePreview({ headers }: ChannelMessage): string | undefined {
  const frame = shortHeader(headers, HEADER.frame);
  if (frame === undefined || frame === 'item' || !headers.has(HEADER.correlationId)) return undefined;
  if (frame !== 'error') return `(${frame} frame)`;
  const text = utf8Prefix(headers.get(HEADER.errorText) ?? new Uint8Array(), PREVIEW_LENGTH);
  return `${shortHeader(headers, HEADER.errorCode) ?? 'Error'}: ${text ?? ''}`;
}

function previewOf(payload: PayloadView): string {
  switch (payload.format) {
    case 'tombstone':
      return '(tombstone)';
    case 'undefined':
      return '(no value)';
    case 'claim':
      return '(in the claim store)';
    case 'hidden':
      return `(hidden: ${payload.reason})`;
    case 'hex':
      return `0x${payload.text}${payload.isTruncated ? '…' : ''}`;
    case 'json':
    case 'text':
      return `${payload.text.replaceAll(/\s+/g, ' ')}${payload.isTruncated ? '…' : ''}`;
  }
}
