import { JOB_HEADER } from '@trunkline/job-store';
import { channelFor } from '@trunkline/kernel';
import type { Codec, JsonSchema } from '../../core/contracts/codec.js';
import { type Contract, type DeclaredError, isCall } from '../../core/contracts/contract.js';
import { HEADER } from '../../core/messages/headers.js';
import { withoutKind } from '../../core/contracts/job-kinds.js';
import { definedKinds } from '../../core/contracts/kinds.js';
import { EARLIER_VERSIONS_FIELD, embedded } from './payload-schemas.js';

export const SCHEMA_VERSION_FIELD = 'x-trunkline-schema-version';

/** Options of {@link asyncApi}. */
export interface AsyncApiOptions {
  /** The title shown in the document. */
  readonly title: string;
  /** The version of the document. Any string. */
  readonly version: string;
  /** The description shown in the document. */
  readonly description?: string;
  /** The contracts to describe. */
  readonly contracts: readonly Contract[];
  /** Names of the contracts that the described service handles. It sends to the others. Default: none. */
  readonly handled?: readonly string[];
}

/** An AsyncAPI 3 document: plain JSON. */
export interface AsyncApiDocument {
  readonly asyncapi: string;
  /** The version of the rules by which the payloads' schemas were generated. */
  readonly 'x-trunkline-schema-version'?: number;
  readonly info: { readonly title: string; readonly version: string; readonly description?: string };
  readonly channels: Readonly<Record<string, AsyncApiChannel>>;
  readonly operations: Readonly<Record<string, AsyncApiOperation>>;
}

export interface AsyncApiChannel {
  /** null for replies, which go to the inbox that each request names. */
  readonly address: string | null;
  readonly description?: string;
  readonly messages: Readonly<Record<string, AsyncApiMessage>>;
}

export interface AsyncApiMessage {
  /** The error code of a call's declared error, or the kind of an event or job. */
  readonly name?: string;
  readonly headers?: JsonSchema;
  readonly contentType: string;
  readonly payload: JsonSchema;
  readonly correlationId?: { readonly location: string };
  /** For a `versioned` codec: the versions before the one that the message describes, oldest first. */
  readonly 'x-trunkline-earlier-versions'?: readonly Pick<AsyncApiMessage, 'contentType' | 'payload'>[];
}

export interface AsyncApiOperation {
  readonly action: 'send' | 'receive';
  readonly channel: { readonly $ref: string };
  readonly summary: string;
  readonly reply?: { readonly address: { readonly location: string }; readonly channel: { readonly $ref: string } };
}

const OPERATIONS = {
  topic: 'publish',
  queue: 'enqueue',
  call: 'request',
  stream: 'requestStream',
  upload: 'upload',
} as const;

const DESCRIPTIONS = {
  topic: 'A topic: each subscriber group receives every message.',
  queue: 'A work queue: each job is processed by one worker.',
  call: 'A call: a request with one reply.',
  stream: 'A streaming call: a request whose response is a stream of items.',
  upload: "An upload call: a request, followed by parts sent to the responder's inbox, with one reply.",
} as const;

const CORRELATION = { location: `$message.header#/${HEADER.correlationId}` };

/**
 * Builds the AsyncAPI 3 document of these contracts, sorted by name. A payload whose codec has no schema is
 * unconstrained.
 */
export function asyncApi({ title, version, description, contracts, handled = [] }: AsyncApiOptions): AsyncApiDocument {
  const channels: Record<string, AsyncApiChannel> = {};
  const operations: Record<string, AsyncApiOperation> = {};
  for (const contract of contracts.map(withoutKind).toSorted((left, right) => (left.name < right.name ? -1 : 1))) {
    const { name, kind } = contract;
    const [request, reply] = codecsOf(contract);
    const messages = {
      message: messageOf(request, reply !== undefined),
      ...kindMessages(contract),
      ...(contract.kind === 'upload' && { part: messageOf(contract.part, true) }),
    };
    channels[name] = { address: name, description: DESCRIPTIONS[kind], messages: placedIn(name, messages) };
    if (reply !== undefined)
      channels[replyTo(name)] = { address: null, messages: placedIn(replyTo(name), repliesOf(contract, reply)) };
    operations[`${OPERATIONS[kind]}.${name}`] = {
      action: handled.includes(name) ? 'receive' : 'send',
      channel: { $ref: `#/channels/${name}` },
      summary: DESCRIPTIONS[kind],
      ...(reply !== undefined && {
        reply: {
          address: { location: '$message.header#/tl-reply-to' },
          channel: { $ref: `#/channels/${replyTo(name)}` },
        },
      }),
    };
  }
  const info = { title, version, ...(description !== undefined && { description }) };
  return { asyncapi: '3.0.0', [SCHEMA_VERSION_FIELD]: 1, info, channels, operations };
}

function placedIn(channel: string, messages: AsyncApiChannel['messages']): AsyncApiChannel['messages'] {
  const placed = Object.entries(messages).map(([id, message]) => {
    const location = `#/channels/${channel}/messages/${id}`;
    const earlier = message[EARLIER_VERSIONS_FIELD]?.map(({ contentType, payload }, at) => ({
      contentType,
      payload: embedded(payload, `${location}/${EARLIER_VERSIONS_FIELD}/${at}/payload`),
    }));
    const payload = embedded(message.payload, `${location}/payload`);
    return [id, { ...message, payload, ...(earlier && { [EARLIER_VERSIONS_FIELD]: earlier }) }] as const;
  });
  return Object.fromEntries(placed);
}

/** The channel name for a call's replies. A contract's name cannot end in `.inbox`, so it cannot collide. */
function replyTo(call: string): string {
  return channelFor(call, 'inbox');
}

function codecsOf(contract: Contract): readonly [Codec<unknown, never>, Codec<unknown, never>?] {
  switch (contract.kind) {
    case 'topic':
    case 'queue':
      return [contract.codec];
    case 'call':
    case 'upload':
      return [contract.request, contract.reply];
    case 'stream':
      return [contract.request, contract.item];
  }
}

function messageOf(
  { contentType, jsonSchema, earlierVersions = [] }: Codec<unknown, never>,
  isOfCall: boolean,
  ownHeaders: Readonly<Record<string, string>> = {},
): AsyncApiMessage {
  const earlier = earlierVersions.map((codec) => messageOf(codec, false));
  const headers = { ...ownHeaders, ...(earlier.length > 0 && { [HEADER.version]: String(earlier.length + 1) }) };
  return {
    ...(Object.keys(headers).length > 0 && { headers: headersSchema(headers) }),
    contentType,
    payload: jsonSchema?.() ?? {},
    ...(isOfCall && { correlationId: CORRELATION }),
    ...(earlier.length > 0 && { [EARLIER_VERSIONS_FIELD]: earlier }),
  };
}

function headersSchema(values: Readonly<Record<string, string>>): JsonSchema {
  const properties = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, { const: value }]));
  return { type: 'object', properties, required: Object.keys(values) };
}

/** A message's id may not contain every character that a kind may, so the others are escaped. */
function kindMessages(contract: Contract): Readonly<Record<string, AsyncApiMessage>> {
  const header = contract.kind === 'topic' ? (contract.kindHeader ?? HEADER.eventKind) : JOB_HEADER.kind;
  const messages = [...definedKinds(contract)].map(([name, { codec }]) => {
    const id = name.replace(/[^A-Za-z0-9.-]/gu, (character) => `_${character.codePointAt(0)!.toString(16)}_`);
    return [`kind.${id}`, { name, ...messageOf(codec, false, { [header]: name }) }] as const;
  });
  return Object.fromEntries(messages);
}

function repliesOf(contract: Contract, reply: Codec<unknown, never>): Readonly<Record<string, AsyncApiMessage>> {
  const errors = isCall(contract) ? contract.errors : [];
  const failed = errors.map((error) => [`error.${error.code}`, errorOf(error)] as const);
  return { message: messageOf(reply, true), ...Object.fromEntries(failed) };
}

/** The error code is in a header, and the error's details are the payload. */
function errorOf({ code }: DeclaredError): AsyncApiMessage {
  const headers = headersSchema({ [HEADER.errorCode]: code });
  return { name: code, headers, contentType: 'application/json', payload: {}, correlationId: CORRELATION };
}
