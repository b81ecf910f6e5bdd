import { EMPTY_BYTES, fromUtf8, utf8 } from '@trunkline/kernel';
import type { Delivery, OutgoingMessage } from '../../../core/engine.js';
import { errorStack } from '../../../core/errors/error-text.js';
import { HEADER } from '../../../core/messages/headers.js';
import { headerText } from '../../../core/messages/message.js';
import { failureOf } from './job-queries.js';
import type { JobEntry } from './job-table.js';
import { MESSAGE_ATTACHMENT, STACK_ATTACHMENT, attachmentKey } from './operations.js';
import { NO_HEADERS, type StateWriter } from './state-writer.js';

const KEY_HEADER = 'tl-job-key';
/** They describe an earlier delivery, and must not apply to the job when it is sent again. */
const DELIVERY_HEADERS = [
  HEADER.originChannel,
  KEY_HEADER,
  HEADER.notBefore,
  HEADER.delayFor,
  HEADER.forGroup,
  HEADER.redrives,
];

/** Stores a job's queue message, for `runNow`, `retry` and `keepPayloads`. A claimed payload stays in its store. */
export function storeMessage(
  writer: StateWriter,
  id: string,
  enqueueId: string,
  { channel, key, value, headers }: OutgoingMessage | Delivery,
): Promise<void> {
  const stored = new Map(headers).set(HEADER.originChannel, utf8(channel));
  if (key !== undefined && key !== null) stored.set(KEY_HEADER, key);
  return writer.put(attachmentKey(MESSAGE_ATTACHMENT, enqueueId, id), value ?? EMPTY_BYTES, stored);
}

/** The reverse of `storeMessage`. The stored channel is untrusted, so it must be one of `channels`. */
export function restoreMessage(
  { value, headers: stored }: Delivery,
  channels: readonly [string, ...string[]],
): OutgoingMessage & { readonly headers: Map<string, Uint8Array> } {
  const channel = channels.find((each) => each === headerText(stored, HEADER.originChannel)) ?? channels[0];
  const key = stored.get(KEY_HEADER);
  const headers = new Map(stored);
  for (const name of DELIVERY_HEADERS) headers.delete(name);
  return { channel, value, headers, isCopy: true, ...(key !== undefined && { key }) };
}

/** Resolves with whether it stored a stack trace. It never rejects, because the failure counts without one. */
export async function storeStack(
  writer: StateWriter,
  id: string,
  enqueueId: string,
  reason: unknown,
): Promise<boolean> {
  const stack = errorStack(reason);
  if (stack === undefined) return false;
  const storing = writer.put(attachmentKey(STACK_ATTACHMENT, enqueueId, id), utf8(stack), NO_HEADERS);
  return await storing.then(
    () => true,
    () => false,
  );
}

export async function readStack(
  log: { attachment(key: string): Promise<Delivery | undefined> },
  id: string,
  entry: JobEntry,
): Promise<string | undefined> {
  if (failureOf(entry)?.hasStack !== true) return undefined;
  const value = (await log.attachment(attachmentKey(STACK_ATTACHMENT, entry.run, id)))?.value;
  return value ? fromUtf8(value) : undefined;
}
