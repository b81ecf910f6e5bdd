import {
  type ChannelRole,
  SHARED_ROLES,
  channelFor,
  isFirstTime,
  joinConditions,
  parseChannel,
  queueOfWorkers,
} from '@trunkline/kernel';
import type { BusContext } from '../../../core/context.js';
import { RedeliverAfter } from '../../../core/errors/engine-errors.js';
import type { Delivery, OutgoingMessage } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { HEADER, headerNumber } from '../../../core/messages/headers.js';
import { asOrdinaryJob } from '../../../core/jobs/job-names.js';
import { headerText } from '../../../core/messages/message.js';
import type { SendBatcher } from '../../../pipeline/send/send-batcher.js';
import { copyDedupe } from './copy-dedupe.js';
import { inNextTier, waitingIn } from './delay-log.js';
import { TIERS } from './delay-tiers.js';

/** The bounds of the backoff of a message that is passed on to other processes. */
const PASS_FIRST_MS = 100;
const PASS_MAX_MS = 30_000;
const QUEUE_ROLES = ['delays', 'jobs', 'snapshots', 'output', 'schedules', 'expired'] as const;
const INTERNAL_ROLES = new Set<ChannelRole | undefined>([...SHARED_ROLES, ...QUEUE_ROLES, 'inbox', 'control', 'retry']);

export interface ForwarderDependencies extends Pick<BusContext, 'engine' | 'clock' | 'random' | 'logger' | 'shared'> {
  readonly batcher: SendBatcher;
  /** Sends a job if this process uses its queue and that has moved to the job store. Resolves with whether it did. */
  readonly toJobStore: (message: OutgoingMessage, dueAtMs: number) => Promise<boolean>;
}

/**
 * Moves the messages of one delay log to their next tier, or to their queue. It acknowledges only what it has written.
 */
export class DelayForwarder {
  /** Why messages are held, by `log/partition` and then by offset. */
  readonly #held = new Map<string, Map<number, string>>();

  constructor(
    private readonly deps: ForwarderDependencies,
    private readonly log: string,
  ) {}

  /** Why messages of the `assigned` partitions cannot be forwarded; undefined if none is held. */
  failure(assigned: readonly string[]): string | undefined {
    for (const name of this.#held.keys()) if (!assigned.includes(name)) this.#held.delete(name);
    return joinConditions([...this.#held.values()].flatMap((offsets) => [...offsets.values()]));
  }

  async deliver(delivery: Delivery): Promise<void> {
    const { clock, logger } = this.deps;
    const { headers, key, value, partition, offset } = delivery;
    const waitMs = (headerNumber(headers, HEADER.delayReady) ?? 0) - clock.nowMs();
    if (waitMs > 0) throw new RedeliverAfter(waitMs);
    const channel = headerText(headers, HEADER.delayFor);
    const dueAtMs = headerNumber(headers, HEADER.notBefore);
    if (channel === undefined || dueAtMs === undefined || !this.#mayForwardTo(channel)) {
      return logger.warn(`${this.log}: skipped a message without a valid queue or due time`, { partition, offset });
    }
    const name = `${this.log}/${partition}`;
    const job = asOrdinaryJob({ channel, value, headers, isCopy: true, ...(key !== null && { key }) });
    try {
      await this.#forward(job, dueAtMs, delivery.timestampMs);
    } catch (reason) {
      if (reason instanceof RedeliverAfter) throw reason;
      const failure = `a delayed job for ${channel} cannot be forwarded: ${TrunklineError.from(reason).message}`;
      if (this.#held.size === 0) logger.error(`${failure}; it stays in ${this.log} and is retried`);
      this.#held.set(name, (this.#held.get(name) ?? new Map<number, string>()).set(offset, failure));
      throw reason;
    }
    const held = this.#held.get(name);
    if (held?.delete(offset) === true && held.size === 0) this.#held.delete(name);
  }

  async #forward(message: OutgoingMessage, dueAtMs: number, writtenAtMs: number): Promise<void> {
    const { clock, batcher } = this.deps;
    if (await this.deps.toJobStore(message, dueAtMs)) return;
    const nowMs = clock.nowMs();
    if (dueAtMs > nowMs) {
      const slackMs = headerNumber(message.headers, HEADER.delaySlack) ?? 0;
      return await batcher.send(inNextTier(this.log, message, { nowMs, dueAtMs, slackMs }));
    }
    const headers = new Map(message.headers);
    for (const name of [HEADER.delayFor, HEADER.delayReady, HEADER.delaySlack]) headers.delete(name);
    try {
      await this.#sendDue({ ...message, headers });
    } catch (reason) {
      const error = TrunklineError.from(reason);
      if (this.log !== this.deps.shared.delays || error.retriable) throw error;
      await this.#passOn(message, dueAtMs, writtenAtMs, error);
    }
  }

  /** A forwarder may stop before it commits, and a migration copies every job that its log still holds. */
  async #sendDue(message: OutgoingMessage): Promise<void> {
    const { engine, batcher } = this.deps;
    const { dedupes, jobs } = engine.capabilities;
    const dedupe = dedupes && jobs?.moves.takesQueues === true ? copyDedupe(message.headers) : undefined;
    if (dedupe === undefined) return await batcher.send(message);
    await batcher.send({ ...message, dedupe }).catch(async (reason: unknown) => {
      if (TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').retriable) throw reason;
      await batcher.send(message); // The server limits windows and ids.
    });
  }

  /**
   * The shared log holds the jobs of other services too. Holding such a job would keep it from the processes that may write
   * to its queue, so it moves to a random partition until one of them receives it.
   */
  async #passOn(message: OutgoingMessage, dueAtMs: number, writtenAtMs: number, error: Error): Promise<void> {
    const { clock, random, batcher, logger } = this.deps;
    const { channel, headers } = message;
    if (isFirstTime(this, channel)) {
      const text = `delayed jobs for ${channel} stay in ${this.log} until a process that can write to that queue forwards them`;
      logger.warn(text, { error: error.message });
    }
    const readyAtMs = headerNumber(headers, HEADER.delayReady) ?? 0;
    const lastWaitMs = readyAtMs > dueAtMs ? readyAtMs - writtenAtMs : 0;
    const waitMs = Math.min(PASS_MAX_MS, Math.max(PASS_FIRST_MS, lastWaitMs * 1.25));
    await batcher.send(waitingIn(this.log, message, random.below(TIERS), clock.nowMs() + waitMs));
  }

  /** Headers are untrusted: they must not direct a forwarder to an inbox, an internal topic or another log's queue. */
  #mayForwardTo(channel: string): boolean {
    if (this.log !== this.deps.shared.delays) return channelFor(channel, 'delays') === this.log;
    const { role, base } = parseChannel(channel);
    const isInternal =
      role === 'dead' || role === 'redriven' ? queueOfWorkers(base) !== undefined : INTERNAL_ROLES.has(role);
    return !isInternal && /^(?!__|trunkline\.)[a-zA-Z0-9._-]{1,249}$/.test(channel);
  }
}
