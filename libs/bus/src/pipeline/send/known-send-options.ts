import type { SendKind } from '../../core/interceptor.js';
import { type Names, type OptionAdvice, checkOptionNames } from '../../core/options/option-names.js';
import type {
  EnqueueOptions,
  GatherOptions,
  PublishOptions,
  RequestOptions,
  SendOptions,
  StreamOptions,
  TrackedEnqueueOptions,
} from '../../core/options/send-options.js';
import { wrongType } from '../../core/options/input-types.js';

const SEND: Names<SendOptions> = { key: true, headers: true, cause: true, newFlow: true };
const PUBLISH: Names<PublishOptions> = { ...SEND, outbox: true };
const REQUEST: Names<RequestOptions> = { ...SEND, timeoutMs: true, signal: true };
const GATHER: Names<GatherOptions> = { ...REQUEST, replies: true };
const STREAM: Names<StreamOptions> = { ...REQUEST, creditItems: true };
const ENQUEUE: Names<EnqueueOptions & TrackedEnqueueOptions> = {
  ...PUBLISH,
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
const JOB_ADVICE: OptionAdvice = new Map([
  ['delay', 'delayMs'],
  ['jobId', 'id on a tracked queue, or dedupeId with dedupeMs'],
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

const NAMES = {
  publish: PUBLISH,
  enqueue: ENQUEUE,
  request: GATHER, // `gather` is sent as a request.
  requestStream: STREAM,
  upload: REQUEST,
};

export function checkSendOptions(kind: SendKind, channel: string, options: SendOptions): void {
  checkOptionNames(`${kind} ${channel}`, options, NAMES[kind], kind === 'enqueue' ? JOB_ADVICE : undefined);
  const { cause } = options;
  if (cause !== undefined && typeof cause?.headers?.get !== 'function')
    throw wrongType(`${kind} ${channel}: cause`, 'a received message or undefined', cause);
}
