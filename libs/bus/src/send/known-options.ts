import type { SendKind } from '../core/interceptor.js';
import type {
  EnqueueOptions,
  GatherOptions,
  RequestOptions,
  SendOptions,
  StreamOptions,
  TrackedEnqueueOptions,
} from '../core/options/send-options.js';
import type { KnownOptions, Names } from '../core/options/unknown-option-log.js';

const SEND: Names<SendOptions> = { key: true, headers: true, cause: true, newFlow: true };
const REQUEST: Names<RequestOptions> = { ...SEND, timeoutMs: true, signal: true };
const GATHER: Names<GatherOptions> = { ...REQUEST, replies: true };
const STREAM: Names<StreamOptions> = { ...REQUEST, creditItems: true };
const ENQUEUE: Names<EnqueueOptions & TrackedEnqueueOptions> = {
  ...SEND,
  id: true,
  ifExists: true,
  set: true,
  tenant: true,
  delayMs: true,
  at: true,
  expiresAt: true,
  priority: true,
  retry: true,
  dedupeId: true,
  dedupeMs: true,
};

/** What to use for the job options of BullMQ and Bull. */
const JOB_ADVICE: ReadonlyMap<string, string> = new Map([
  ['delay', 'delayMs'],
  ['jobId', 'id on a tracked queue, or dedupeId'],
  ['attempts', 'retry.attempts'],
  ['backoff', 'retry.backoff'],
  ['deduplication', 'dedupeId with dedupeMs, or id on a tracked queue'],
  ['debounce', "id with ifExists: 'replace' and delayMs"],
  ['repeat', 'a schedule'],
  ['parent', 'set, and seal the job set'],
  ['removeOnComplete', "keepFinishedCount in the queue's options, and keepFailedCount to keep the failed jobs"],
  ['removeOnFail', "keepFailedCount or keepFailedMs in the queue's options"],
  ['timeout', 'the worker option timeoutMs'],
]);

export const SEND_OPTIONS: Readonly<Record<SendKind, KnownOptions>> = {
  publish: { names: SEND },
  enqueue: { names: ENQUEUE, advice: JOB_ADVICE },
  request: { names: GATHER }, // `gather` is sent as a request.
  requestStream: { names: STREAM },
  upload: { names: REQUEST },
};
