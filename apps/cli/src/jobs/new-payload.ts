import type { MessageHeaders } from '@trunkline/bus';
import { HEADER, jobOptionsOf } from '@trunkline/bus/engine';
import { asError, utf8 } from '@trunkline/kernel';
import { readFile } from 'node:fs/promises';
import { type ContractsOption, isTextType, messageConverter } from '../contracts/payloads.js';
import { CliError, UsageError } from '../core/errors.js';
import { shownVersion, textOf } from '../core/payload.js';
import { escapeControls } from '../core/table.js';

export interface PayloadOptions extends ContractsOption {
  readonly payload?: string;
  readonly payloadFile?: string;
  /** Default: that of the stored payload. */
  readonly contentType?: string;
}

export interface NewPayload {
  readonly value: Uint8Array;
  /** Undefined if neither the job nor the options name one. */
  readonly contentType: string | undefined;
  /** The newest version of the contracts. Without them, that of the stored payload. */
  readonly version: number;
}

export function hasNewPayload({ payload, payloadFile }: PayloadOptions): boolean {
  return (payload ?? payloadFile) !== undefined;
}

/** Encodes the payload that replaces that of the job with these headers, and checks it as far as its format is known. */
export async function newPayload(queue: string, headers: MessageHeaders, options: PayloadOptions): Promise<NewPayload> {
  const { payload = '', payloadFile } = options;
  const input = payloadFile === undefined ? utf8(payload) : await readPayload(payloadFile);
  const converter = await messageConverter(queue, { ...options, kind: jobOptionsOf(headers).kind });
  const stored = shownVersion(headers) ?? 1;
  const version = converter?.version ?? stored;
  const header = version === stored ? headers.get(HEADER.contentType) : undefined;
  const contentType = options.contentType ?? ((header && textOf(header)) || converter?.contentType);
  if (converter !== undefined) return { value: await converter.encode(input), contentType, version };
  if (/[/+]json\s*(;|$)/i.test(contentType ?? '')) requireJson(input);
  if (contentType === undefined || isTextType(contentType) || payloadFile !== undefined)
    return { value: input, contentType, version };
  const advice = 'pass --contracts to convert JSON, or the encoded bytes with --payload-file';
  throw new UsageError(`the payload has the content type ${escapeControls(contentType)}; ${advice}`);
}

async function readPayload(path: string): Promise<Uint8Array> {
  try {
    return await readFile(path);
  } catch (reason) {
    throw new CliError(`cannot read --payload-file: ${asError(reason).message}`, { cause: reason });
  }
}

function requireJson(input: Uint8Array): void {
  const text = textOf(input);
  if (text === undefined) throw new UsageError('the payload is not valid JSON: it is not UTF-8');
  try {
    JSON.parse(text);
  } catch (reason) {
    throw new UsageError(`the payload is not valid JSON: ${escapeControls(asError(reason).message)}`);
  }
}
