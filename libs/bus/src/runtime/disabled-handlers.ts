import { workersGroup } from '@trunkline/kernel';
import { LAG_TIMEOUT_MS } from '../pipeline/consume/health/consumer-lag.js';
import type { BusContext } from '../core/context.js';
import type { Topic } from '../core/contracts/contract.js';
import { engineFor } from '../core/engine-roles.js';
import type { DisabledHandlerLag } from '../core/monitoring/metrics.js';
import type { SubscribeOptions } from '../core/options/handler-options.js';
import { waitAtMost } from '../core/waiting.js';
import { DueRuns, type DueRunsDependencies } from '../queues/schedules/due-runs.js';
import type { Recurrence } from '../queues/schedules/recurrence.js';
import { subscriberGroup } from '../topics/subscriber.js';
import { type TopicPattern, applicationTopics, matchedTopic, matches } from '../topics/topic-pattern.js';

type AnyTopic = Topic<unknown, never>;
type Count = () => Promise<number>;

/** The subscribers and schedules that only the service's other processes run, so that those can scale from zero. */
export class DisabledHandlers {
  readonly #topics: (readonly [AnyTopic, SubscribeOptions])[] = [];
  readonly #patterns: (readonly [TopicPattern<unknown>, SubscribeOptions])[] = [];
  readonly #schedules: DueRuns[] = [];
  /** A group has at most one lookup in flight, which its kinds and concurrent scrapes share. */
  readonly #pending = new Map<string, Promise<number>>();

  constructor(private readonly deps: DueRunsDependencies & Pick<BusContext, 'names'>) {}

  addSubscriber(given: AnyTopic | TopicPattern<unknown>, options: SubscribeOptions): void {
    if (options.broadcast === true) return;
    const source = this.deps.names.of(given);
    if (source.kind === 'pattern') this.#patterns.push([source, options]);
    else this.#topics.push([source, options]);
  }

  addSchedule(name: string, recurrence: Recurrence): void {
    this.#schedules.push(new DueRuns(this.deps, name, recurrence));
  }

  /** Omits the groups whose lookup fails or takes too long. */
  async lags(): Promise<DisabledHandlerLag[]> {
    const { lag, listChannels } = engineFor(this.deps.engine, 'topics').capabilities;
    const found = new Map<string, DisabledHandlerLag>();
    const read = async (channel: string, group: string, count: Count): Promise<void> => {
      found.set(group, { channel, group, lag: await this.#shared(group, count) });
    };
    const readTopic = async (topic: AnyTopic, options: SubscribeOptions): Promise<void> => {
      const group = subscriberGroup(this.deps, topic, options);
      await read(topic.name, group, () => lag(topic.name, group));
    };
    const listing = this.#patterns.length > 0 ? listChannels() : undefined;
    const lookups = [
      ...this.#topics.map((subscriber) => readTopic(...subscriber)),
      ...this.#schedules.map((runs) => read(runs.channel, workersGroup(runs.channel), () => runs.count())),
      ...this.#patterns.map(async ([pattern, options]) => {
        const names = applicationTopics((await listing) ?? []).filter((name) => matches(pattern, name));
        await Promise.allSettled(
          names.slice(0, pattern.maxTopics).map((name) => readTopic(matchedTopic(pattern, name), options)),
        );
      }),
    ];
    await waitAtMost(this.deps.clock, LAG_TIMEOUT_MS, Promise.allSettled(lookups));
    return [...found.values()];
  }

  #shared(group: string, count: Count): ReturnType<Count> {
    return this.#pending.getOrInsertComputed(group, () => count().finally(() => this.#pending.delete(group)));
  }
}
