import { channelFor, utf8, withConditions } from '@trunkline/kernel';
import type { OutgoingMessage, SubscriptionStatus } from '../../../core/engine.js';
import { TrunklineError } from '../../../core/errors/error.js';
import { HEADER } from '../../../core/messages/headers.js';
import { delayLogSpec, inNextTier } from './delay-log.js';
import { type DelayDependencies, DelaySubscription } from './delay-subscription.js';
import { slackOf } from './delay-tiers.js';
import { StandInForwarder } from './stand-in-forwarder.js';

/** How long the writes of a forwarder that is stopped may take. */
const STOP_MS = 2_000;

/**
 * Messages that are due later. On an engine without native delays they wait in a delay log, so they need no memory and
 * outlive their sender. Each queue has its own log, which its workers forward.
 *
 * Delivery is at least once: a process that crashes between forwarding and acknowledging a message causes a duplicate with
 * the same `ce_id`.
 */
export class Delays {
  readonly #subscriptions = new Map<string, DelaySubscription>();
  readonly #standIns = new Map<string, StandInForwarder>();
  /** By channel, the log that its delayed messages are written to. */
  readonly #logs = new Map<string, Promise<string>>();
  #isClosed = false;

  constructor(private readonly deps: DelayDependencies) {}

  /** Resolves once the engine has stored the message. A message that is already due is sent immediately. */
  async send(message: OutgoingMessage, dueAtMs: number): Promise<void> {
    const { clock, engine, batcher } = this.deps;
    const delayMs = dueAtMs - clock.nowMs();
    if (delayMs <= 0) return await batcher.send(message);
    if (engine.capabilities.nativeDelay) return await batcher.send({ ...message, notBeforeMs: dueAtMs });
    const headers = new Map(message.headers);
    headers.set(HEADER.delayFor, utf8(message.channel));
    headers.set(HEADER.notBefore, utf8(String(dueAtMs)));
    // Duplicates must meet in one partition, delayed or not. A worker moves the first one to the delay log.
    if (message.dedupe !== undefined) return await batcher.send({ ...message, headers });
    const log = await this.#logFor(message.channel);
    const subscription = this.#subscriptions.get(log);
    if (subscription === undefined) this.#watchForwarders(log);
    else subscription.joinNow();
    const slackMs = slackOf(delayMs);
    headers.set(HEADER.delaySlack, utf8(String(Math.floor(slackMs))));
    await batcher.send(inNextTier(log, { ...message, headers }, { nowMs: clock.nowMs(), dueAtMs, slackMs }));
  }

  /** Forwards the delayed messages of these channels and of the shared log, regardless of their sender. */
  forward(channels: readonly string[]): void {
    const { engine, shared } = this.deps;
    if (engine.capabilities.nativeDelay || this.#isClosed) return;
    for (const log of [...channels.map((channel) => this.logOf(channel)), shared.delays]) {
      if (!this.#subscriptions.has(log)) this.#subscriptions.set(log, new DelaySubscription(this.deps, log));
    }
  }

  /** Stops forwarding the logs of these channels, until `forward` is called again. */
  async stop(channels: readonly string[]): Promise<void> {
    const logs = channels.map((channel) => channelFor(channel, 'delays'));
    const forwarders = logs.flatMap((log) =>
      [this.#subscriptions, this.#standIns].flatMap((byLog) => {
        const forwarder = byLog.get(log);
        byLog.delete(log);
        return forwarder ?? [];
      }),
    );
    await Promise.all(forwarders.map((forwarder) => forwarder.close(STOP_MS)));
  }

  /** The log in which the delayed messages of a channel wait, unless the engine delays them itself. */
  logOf(channel: string): string {
    const { engine, shared } = this.deps;
    return engine.capabilities.partitionCount === undefined ? shared.delays : channelFor(channel, 'delays');
  }

  status(): Pick<SubscriptionStatus, 'state' | 'reason'> {
    const problems = Array.from(this.#subscriptions.values(), ({ failure }) => failure);
    return withConditions({ state: 'running' }, problems);
  }

  async close(deadlineMs: number): Promise<void> {
    this.#isClosed = true;
    const forwarders = [...this.#subscriptions.values(), ...this.#standIns.values()];
    await Promise.all(forwarders.map((forwarder) => forwarder.close(deadlineMs)));
  }

  /** The shared log needs no stand-in, because the workers of every release forward it. */
  #watchForwarders(log: string): void {
    const { engine, shared } = this.deps;
    if (this.#standIns.has(log) || this.#isClosed || log === shared.delays) return;
    this.#standIns.set(log, new StandInForwarder(this.deps, engine.capabilities.members, log));
  }

  #logFor(channel: string): Promise<string> {
    let log = this.#logs.get(channel);
    if (log === undefined) {
      log = this.#createLog(channel);
      this.#logs.set(channel, log);
      log.catch(() => this.#logs.delete(channel)); // The next send tries again.
    }
    return log;
  }

  /** Falls back to the shared log where ACLs cover that one, but not the queue's own. */
  async #createLog(channel: string): Promise<string> {
    const { channels, logger, shared } = this.deps;
    const log = this.logOf(channel);
    try {
      await channels.create([delayLogSpec(log)]);
      return log;
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      if (log === shared.delays || error.code !== 'ENGINE_REFUSED') throw error;
      await channels.create([delayLogSpec(shared.delays)]).catch(() => Promise.reject(error));
      logger.warn(`cannot use ${log}; delayed jobs for ${channel} wait in ${shared.delays}`, { error: error.message });
      return shared.delays;
    }
  }
}
