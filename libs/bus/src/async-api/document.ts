import type { Codec, JsonSchema } from '../core/codec.js';
import { type Contract, type DeclaredError, isCall } from '../core/contract.js';
import { HEADER } from '../core/headers.js';

/** What a document is made of. */
export interface AsyncApiOptions {
  readonly title: string;
  /** Of the document: yours to choose. */
  readonly version: string;
  readonly description?: string;
  readonly contracts: readonly Contract[];
  /** Names of contracts that the described service handles; it sends to the others. Missing: none. */
  readonly handled?: readonly string[];
}

/** An AsyncAPI 3 document: plain JSON. */
export interface AsyncApiDocument {
  readonly asyncapi: string;
  readonly info: { readonly title: string; readonly version: string; readonly description?: string };
  readonly channels: Readonly<Record<string, AsyncApiChannel>>;
  readonly operations: Readonly<Record<string, AsyncApiOperation>>;
}

export interface AsyncApiChannel {
  /** null: the caller's inbox, named in each request. */
  readonly address: string | null;
  readonly description?: string;
  readonly messages: Readonly<Record<string, AsyncApiMessage>>;
}

export interface AsyncApiMessage {
  /** Of an error that a call may end with: its code. Other messages have none. */
  readonly name?: string;
  readonly headers?: JsonSchema;
  readonly contentType: string;
  readonly payload: JsonSchema;
  readonly correlationId?: { readonly location: string };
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
  topic: 'A topic: each group of subscribers gets each message.',
  queue: 'A queue: one worker does each job.',
  call: 'A call: a question with one answer.',
  stream: 'A call: a question with many answers, one after the other.',
  upload: 'A call: a question with parts that follow it to the inbox of who answers, and one answer.',
} as const;

const CORRELATION = { location: `$message.header#/${HEADER.correlationId}` };

/** The AsyncAPI 3 document of these contracts, in the order of their names. Payloads whose codec has no schema may be anything. */
export function asyncApi({ title, version, description, contracts, handled = [] }: AsyncApiOptions): AsyncApiDocument {
  const channels: Record<string, AsyncApiChannel> = {};
  const operations: Record<string, AsyncApiOperation> = {};
  for (const contract of contracts.toSorted((left, right) => (left.name < right.name ? -1 : 1))) {
    const { name, kind } = contract;
    const [request, reply] = codecsOf(contract);
    const messages = {
      message: messageOf(request, reply !== undefined),
      ...(contract.kind === 'upload' && { part: messageOf(contract.part, true) }),
    };
    channels[name] = { address: name, description: DESCRIPTIONS[kind], messages };
    if (reply !== undefined) channels[replyTo(name)] = { address: null, messages: repliesOf(contract, reply) };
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
  return { asyncapi: '3.0.0', info, channels, operations };
}

/** The name of the channel for a call's answers: no contract's name ends so. */
function replyTo(call: string): string {
  return `${call}.inbox`;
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

function messageOf({ contentType, jsonSchema }: Codec<unknown, never>, isOfCall: boolean): AsyncApiMessage {
  return { contentType, payload: jsonSchema?.() ?? {}, ...(isOfCall && { correlationId: CORRELATION }) };
}

function repliesOf(contract: Contract, reply: Codec<unknown, never>): Readonly<Record<string, AsyncApiMessage>> {
  const errors = isCall(contract) ? contract.errors : [];
  const failed = errors.map((error) => [`error.${error.code}`, errorOf(error)] as const);
  return { message: messageOf(reply, true), ...Object.fromEntries(failed) };
}

/** Its code is in a header, its details are the payload. */
function errorOf({ code }: DeclaredError): AsyncApiMessage {
  const headers = { type: 'object', properties: { [HEADER.errorCode]: { const: code } }, required: [HEADER.errorCode] };
  return { name: code, headers, contentType: 'application/json', payload: {}, correlationId: CORRELATION };
}
