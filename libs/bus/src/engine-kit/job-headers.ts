import { INTERNAL_ID_PREFIX, JOB_HEADER, JOB_LIMITS } from '@trunkline/job-store';
import { utf8 } from '@trunkline/kernel';
import { HEADER } from '../core/messages/headers.js';

const ID_LENGTH_MAX = 256;
const NAME_BYTES_MAX = {
  kind: JOB_LIMITS.kindBytesMax,
  tenant: JOB_LIMITS.tenantBytesMax,
  set: JOB_LIMITS.setBytesMax,
};
/** Such text would change on its way through a UTF-8 header. */
const UNSTABLE_TEXT = /\p{Surrogate}|^\uFEFF/u;

/** The options of a job in the job store. */
export interface JobFields {
  readonly id?: string | undefined;
  readonly kind?: string | undefined;
  readonly tenant?: string | undefined;
  readonly set?: string | undefined;
  /** Undefined for the queue's lowest level. */
  readonly priority?: number | undefined;
  readonly dueAtMs?: number | undefined;
}

/** Says what is wrong with a name, if anything. The store would ignore its header and run the job without it. */
export function jobNameProblem(fields: JobFields): string | undefined {
  const { id } = fields;
  if (id === '' || (id && (id.length > ID_LENGTH_MAX || UNSTABLE_TEXT.test(id) || id.startsWith(INTERNAL_ID_PREFIX))))
    return `a job id must be valid text of 1 to ${ID_LENGTH_MAX} characters`;
  for (const field of ['kind', 'tenant', 'set'] as const) {
    const name = fields[field];
    if (name === '' || (name && (utf8(name).length > NAME_BYTES_MAX[field] || UNSTABLE_TEXT.test(name))))
      return `a ${field} must be valid text of 1 to ${NAME_BYTES_MAX[field]} bytes as UTF-8`;
  }
  return undefined;
}

/** The headers of a job that a tool sends without its contract. */
export function jobHeaders(queue: string, fields: JobFields): Map<string, Uint8Array> {
  const headers = new Map<string, Uint8Array>();
  for (const field of ['id', 'kind', 'tenant', 'set', 'priority'] as const) {
    if (fields[field] !== undefined) headers.set(JOB_HEADER[field], utf8(String(fields[field])));
  }
  if (fields.dueAtMs === undefined) return headers;
  // A worker that owns partitions needs the second header to move the job to its delay log.
  return headers.set(JOB_HEADER.dueAt, utf8(String(fields.dueAtMs))).set(HEADER.delayFor, utf8(queue));
}
