import { type Clock, utf8 } from '@trunkline/kernel';
import { highChannel } from './channels.js';
import { isPromise } from './codec.js';
import type { Queue } from './contract.js';
import { consumingLane, groupName } from './consuming.js';
import { DELAY_MS_MAX } from './delays.js';
import { requirePayload } from './encoding.js';
import type { Dedupe, OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { HEADER } from './headers.js';
import type { Lane } from './lane.js';
import type { Batched, EnqueueOptions, WorkOptions } from './options.js';
import type { Handler } from './pipeline.js';
import type { Post } from './post.js';
import { retryPolicy } from './retry.js';
import { checkJobOptions, checkMessage } from './send-checks.js';
import { type Sender, keyBytes, transactionOf } from './sender.js';

/** The group of all workers of a queue, whatever service they are in. */
export const WORKERS = 'workers';
const DEDUPE_ID_LENGTH_MAX = 256;

/** Work queues: each job is with one worker at a time. */
export class WorkQueue {
  constructor(readonly sender: Sender) {}

  /** Throws or rejects, as `PubSub.publish` does. */
  enqueue<T, In>(queue: Queue<T, In>, job: In, options: EnqueueOptions): Promise<unknown> {
    const { channels, delays } = this.sender.parts;
    const making = channels.ready(queue);
    const post: Post = (message, dueAtMs) => {
      if (dueAtMs === undefined) return this.sender.send(message, options);
      if (transactionOf(options) === undefined) return delays.send(message, dueAtMs);
      const detail = `${queue.name}: a delayed job cannot be part of a transaction; leave cause out, and it is sent at once`;
      throw new TrunklineError('UNSUPPORTED', detail);
    };
    if (making === undefined) return this.write(queue, job, options, post);
    return making.then(() => this.write(queue, job, options, post));
  }

  /** Makes the message and gives it to `post`. Needs no engine. Throws or rejects. */
  write<T, In>(queue: Queue<T, In>, job: In, options: EnqueueOptions, post: Post): Promise<unknown> {
    const { clock, limits } = this.sender.parts;
    checkJobOptions(queue.name, options);
    return this.sender.intercepted('enqueue', queue, job, options, ({ payload, headers }) => {
      const key = keyBytes(options.key);
      this.sender.addCloudEvent(headers, queue.name);
      addJobHeaders(headers, queue.name, options);
      const channel = channelFor(queue, options);
      const dedupe = this.#dedupeOf(queue.name, options);
      const dueAtMs = dueAt(queue.name, options, clock);
      const send = (value: Uint8Array): Promise<void> => {
        requirePayload(queue.name, value);
        const message: OutgoingMessage =
          dedupe === undefined ? { channel, value, headers } : { channel, value, headers, dedupe };
        const complete = key === undefined ? message : { ...message, key };
        checkMessage(complete, limits, dueAtMs !== undefined);
        return post(complete, dueAtMs);
      };
      const packed = this.sender.pack(queue.codec, queue.name, payload as In, headers);
      return isPromise(packed) ? packed.then(send) : send(packed);
    });
  }

  /** Throws `MISUSE` for a window that is none, and `UNSUPPORTED` where the engine takes every job. */
  #dedupeOf(name: string, { dedupeId, dedupeMs }: EnqueueOptions): Dedupe | undefined {
    if (dedupeMs === undefined) return undefined;
    if (dedupeId === undefined) throw new TrunklineError('MISUSE', `${name}: dedupeMs needs a dedupeId`);
    if (!(Number.isInteger(dedupeMs) && dedupeMs >= 1 && dedupeMs <= DELAY_MS_MAX)) {
      const detail = `${name}: dedupeMs is ${dedupeMs}; give whole milliseconds from 1 to ${DELAY_MS_MAX} (366 days)`;
      throw new TrunklineError('MISUSE', detail);
    }
    const { engine } = this.sender.parts;
    if (!engine.features.dedupes) {
      const detail = `${name}: the engine ${engine.name} lacks dedupes, which dedupeMs needs; leave it out, and let workers say idempotent`;
      throw new TrunklineError('UNSUPPORTED', detail);
    }
    return { id: `${name} ${dedupeId}`, windowMs: dedupeMs };
  }

  /** `first` is done before the lane reads. */
  lane(
    queue: Queue<unknown, never>,
    handler: Handler,
    options: WorkOptions & Partial<Batched>,
    first?: () => Promise<void>,
  ): Lane {
    const group = groupName(queue, WORKERS);
    const { parts } = this.sender;
    return consumingLane(parts, {
      kind: 'work',
      contract: queue,
      codec: queue.codec,
      tombstones: false,
      mode: { kind: 'group', group },
      group,
      retry: retryPolicy(options.retry, queue.retry, `work ${queue.name}`),
      handler,
      options,
      prepare: () => {
        parts.delays.forward(queue.priorities ? [queue.name, highChannel(queue.name)] : [queue.name]);
        return first?.();
      },
    });
  }
}

/** Where a job goes by its priority. Throws `MISUSE` when the queue has none. */
function channelFor({ name, priorities }: Queue<unknown, never>, { priority }: EnqueueOptions): string {
  if (priority !== 'high') return name;
  if (!priorities)
    throw new TrunklineError('MISUSE', `${name}: has no priorities; make the queue with priorities: true`);
  return highChannel(name);
}

/** When a job is due; undefined for now. Throws `MISUSE` for what is no time. */
function dueAt(name: string, { delayMs, at }: EnqueueOptions, clock: Clock): number | undefined {
  if (delayMs === undefined && at === undefined) return undefined;
  if (delayMs !== undefined && at !== undefined)
    throw new TrunklineError('MISUSE', `${name}: give delayMs or at, not both`);
  const nowMs = clock.nowMs();
  const dueAtMs = at === undefined ? nowMs + (delayMs ?? 0) : at.getTime();
  if (!(dueAtMs - nowMs <= DELAY_MS_MAX) || (delayMs ?? 0) < 0) {
    const given = at === undefined ? `delayMs is ${delayMs}` : `at is ${String(at)}`;
    throw new TrunklineError(
      'MISUSE',
      `${name}: ${given}; give a time from now up to ${DELAY_MS_MAX} ms (366 days) ahead`,
    );
  }
  return Math.ceil(dueAtMs);
}

function addJobHeaders(headers: Map<string, Uint8Array>, name: string, { dedupeId, expiresAt }: EnqueueOptions): void {
  if (dedupeId !== undefined) {
    if (dedupeId.length === 0 || dedupeId.length > DEDUPE_ID_LENGTH_MAX) {
      throw new TrunklineError(
        'MISUSE',
        `${name}: dedupeId has ${dedupeId.length} characters; give 1 to ${DEDUPE_ID_LENGTH_MAX}`,
      );
    }
    headers.set(HEADER.dedupeId, utf8(dedupeId));
  }
  if (expiresAt === undefined) return;
  const atMs = expiresAt.getTime();
  if (!Number.isSafeInteger(atMs) || atMs < 0) throw new TrunklineError('MISUSE', `${name}: expiresAt is not a time`);
  headers.set(HEADER.expiresAt, utf8(String(atMs)));
}
