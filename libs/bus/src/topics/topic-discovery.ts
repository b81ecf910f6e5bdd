import { type Timer, asError, channelFor, hasRole, withConditions } from '@trunkline/kernel';
import { type Channels } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { isMixed } from '../core/contracts/mixed-channels.js';
import type { ListedChannel, SubscriptionStatus } from '../core/engine.js';
import type { PatternSubscriber } from './pattern-subscriber.js';
import { applicationTopics } from './topic-pattern.js';
import { engineFor } from '../core/engine-roles.js';

interface DiscoveryDependencies extends Pick<BusContext, 'engine' | 'clock'> {
  readonly channels: Channels;
}

/**
 * Lists the engine's topics periodically, while a pattern is subscribed. All patterns get the same listing in the order
 * of their registration, so every process gives a topic that matches several to the same handler.
 */
export class TopicDiscovery {
  #subscribers: readonly PatternSubscriber[] = [];
  #state: 'new' | 'running' | 'stopped' = 'new';
  #timer: Timer | undefined;
  #latestListing = 0;

  constructor(private readonly deps: DiscoveryDependencies) {}

  /** The open pattern subscribers. */
  get subscribers(): readonly PatternSubscriber[] {
    return this.#subscribers;
  }

  add(subscriber: PatternSubscriber): void {
    this.#subscribers = [...this.#subscribers, subscriber];
    subscriber.onClose(() => (this.#subscribers = this.#subscribers.filter((each) => each !== subscriber)));
    if (this.#state === 'running') this.#refreshInBackground();
  }

  /** Resolves when the topics that exist have their subscribers. It may be called again after it rejected. */
  async start(): Promise<void> {
    if (this.#state === 'stopped') return;
    this.#state = 'running';
    await this.#refresh();
  }

  /** Adds no further subscribers. `error` is for callers that still wait for the first listing. */
  stop(error: Error): void {
    this.#state = 'stopped';
    this.#timer?.cancel();
    for (const subscriber of this.#subscribers) subscriber.abandon(error);
  }

  status(): Pick<SubscriptionStatus, 'state' | 'reason'> {
    const problems = this.subscribers.map(({ name, problem }) => problem && `${name}: ${problem}`);
    return withConditions({ state: 'running' }, problems);
  }

  #refreshInBackground(): void {
    this.#refresh().catch(() => {}); // It is logged and shown in health.
  }

  async #refresh(): Promise<void> {
    this.#timer?.cancel();
    if (this.subscribers.length === 0) return;
    const listing = ++this.#latestListing;
    const isCurrent = (): boolean => listing === this.#latestListing && this.#state === 'running';
    const waiting = this.subscribers;
    try {
      // The events of a topic that is found late may have expired, and a broadcast subscriber would skip them.
      const listed = await engineFor(this.deps.engine, 'topics').capabilities.listChannels({ isExact: true });
      const topicsOf = ({ pattern }: PatternSubscriber): string[] => this.#topics(listed, isMixed(pattern));
      if (this.#state === 'running')
        await Promise.all(waiting.map((subscriber) => subscriber.prepare(topicsOf(subscriber))));
      if (this.#state !== 'running') return;
      for (const subscriber of waiting) if (!subscriber.isClosed) subscriber.update(topicsOf(subscriber));
    } catch (reason) {
      if (isCurrent()) for (const each of waiting) each.report(`cannot list topics: ${asError(reason).message}`);
      throw reason;
    } finally {
      if (isCurrent()) this.#schedule();
    }
  }

  #schedule(): void {
    const intervals = this.subscribers.map(({ pattern }) => pattern.refreshMs);
    if (intervals.length === 0) return;
    this.#timer = this.deps.clock.after(Math.min(...intervals), () => this.#refreshInBackground());
  }

  /** The channel of another service's call may carry events too. Only its control channel shows that it is one. */
  #topics(listed: readonly ListedChannel[], includesCalls: boolean): string[] {
    const considered = includesCalls ? listed.filter(({ channel }) => !hasRole(channel, 'control')) : listed;
    return applicationTopics(considered).filter((name) => this.#isTopic(name, includesCalls));
  }

  /** False if this process knows the name as a queue, or as a call without events. */
  #isTopic(name: string, includesCalls: boolean): boolean {
    const { channels } = this.deps;
    const own = channels.contractOf(name);
    if (own !== undefined) return own.kind === 'topic' || (includesCalls && isMixed(own));
    const base = channels.contractOf(name.slice(0, name.lastIndexOf('.')));
    return !(base?.kind === 'queue' && channelFor(base.name, 'high') === name);
  }
}
