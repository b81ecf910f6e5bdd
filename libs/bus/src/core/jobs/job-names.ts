import { CARRIED_HEADER, INTERNAL_ID_PREFIX, JOB_HEADER, JOB_LIMITS } from '@trunkline/job-store';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { TrunklineError } from '../errors/error.js';
import { wrongType } from '../options/input-types.js';
import type { MessageHeaders, OutgoingMessage } from '../port/messages.js';

const BYTES_MAX = { kind: JOB_LIMITS.kindBytesMax, tenant: JOB_LIMITS.tenantBytesMax, set: JOB_LIMITS.setBytesMax };

/** What a job's sender names with text of its own. */
export type JobNameType = keyof typeof BYTES_MAX;

/** A lone surrogate or a leading byte order mark would change on its way through a header. */
export function survivesHeader(text: string): boolean {
  return !/\p{Surrogate}|^\uFEFF/u.test(text);
}

/** Throws `MISUSE` for an invalid name. */
export function checkJobName(queue: string, type: JobNameType, name: unknown): void {
  if (typeof name !== 'string') throw wrongType(`${queue}: a ${type}`, 'a string', name);
  const bytesMax = BYTES_MAX[type];
  const fits = 3 * name.length <= bytesMax || utf8(name).length <= bytesMax;
  if (name !== '' && fits && survivesHeader(name)) return;
  throw new TrunklineError('MISUSE', `${queue}: a ${type} must be valid text of 1 to ${bytesMax} bytes as UTF-8`);
}

/** A name in a job's record. Like the job store, it ignores a header that is empty or too long. */
export function nameInHeaders(headers: MessageHeaders, type: JobNameType): string | undefined {
  const name = headers.get(JOB_HEADER[type]);
  return name === undefined || name.length === 0 || name.length > BYTES_MAX[type] ? undefined : fromUtf8(name);
}

/** Whether a record is a stored schedule or the seal of a set, which no handler may receive. */
export function isInternalRecord(headers: MessageHeaders): boolean {
  const id = headers.get(JOB_HEADER.id);
  return id !== undefined && fromUtf8(id).startsWith(INTERNAL_ID_PREFIX);
}

/**
 * Keeps a copied job from becoming a seal or a schedule. The broker would check its target against the rights of the
 * process that copies it, instead of its author's. It stays an ordinary job.
 */
export function asOrdinaryJob(message: OutgoingMessage): OutgoingMessage {
  if (!message.headers.has(CARRIED_HEADER.settings) || !isInternalRecord(message.headers)) return message;
  const headers = new Map(message.headers);
  headers.delete(JOB_HEADER.id);
  return { ...message, headers };
}
