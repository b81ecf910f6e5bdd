import { TrunklineError, findSubscriber, subscriberProbe } from '@trunkline/bus/engine';
import type { Admin } from '@trunkline/kafka-client';
import { type Logger, channelFor } from '@trunkline/kernel';

const UNLIMITED = { 'retention.ms': '-1', 'retention.bytes': '-1' } as const;

/** Recognizes the topics that hold only jobs, and turns off their retention. */
export class JobTopics {
  /** The request in flight, which the workers that start or close together share. */
  #listing: Promise<ReadonlySet<string>> | undefined;
  readonly #withSubscribers = new Set<string>();

  constructor(
    private readonly admin: Admin,
    private readonly logger: Logger,
  ) {}

  /** Whether a subscriber read the topic at the last check. */
  hasSubscriber(topic: string): boolean {
    return this.#withSubscribers.has(topic);
  }

  /** Returns those of `topics` that exist and that no subscriber reads. */
  async withoutSubscribers(topics: readonly string[]): Promise<string[]> {
    this.#listing ??= this.admin.topics
      .list()
      .then((listed) => new Set(listed.map(({ name }) => name)))
      .finally(() => (this.#listing = undefined));
    const names = await this.#listing;
    for (const topic of topics) {
      const subscriber = findSubscriber(topic, names);
      if (subscriber === undefined) this.#withSubscribers.delete(topic);
      else if (!this.hasSubscriber(topic)) this.#warnOfSubscriber(topic, subscriber);
    }
    return topics.filter((topic) => names.has(topic) && !this.hasSubscriber(topic));
  }

  /** Returns those of `topics` that are known to have `retention.ms=-1`. */
  async withoutRetention(topics: readonly string[]): Promise<string[]> {
    const resources = topics.map((name) => ({ type: 'topic', name }) as const);
    const configs = await this.admin.configs.describe(resources, { names: ['retention.ms'] });
    return topics.filter((name) => configs.get({ type: 'topic', name })?.value?.get('retention.ms')?.value === '-1');
  }

  /** The settings that would turn off a topic's retention. Empty if it has none. */
  async retentionRemedy(name: string): Promise<string> {
    const topic = { type: 'topic', name } as const;
    const { value, error } = (await this.admin.configs.describe([topic], { names: Object.keys(UNLIMITED) })).get(
      topic,
    )!;
    if (error !== undefined) throw error;
    return limitsOf(value)
      .map((limit) => limit.join('='))
      .join(' and ');
  }

  /** Rejects if ACLs hide the dead-letter topics of a queue's subscribers from {@link withoutSubscribers}. */
  async requireVisibleSubscribers(queue: string): Promise<void> {
    const probe = subscriberProbe(queue);
    const error = (await this.admin.topics.describe([probe])).get(probe)?.error;
    if (error?.is('TOPIC_AUTHORIZATION_FAILED') !== true) return;
    throw new TrunklineError('ENGINE_REFUSED', `${error.code}: Describe on the prefix "${queue}." is denied`);
  }

  /** Rejects if the brokers would not let this process delete the topic's finished jobs, or stop deleting the others. */
  async keepJobs(name: string): Promise<void> {
    const { configs, topics } = this.admin;
    const topic = { type: 'topic', name } as const;
    const names = ['cleanup.policy', ...Object.keys(UNLIMITED)];
    const current = (await configs.describe([topic], { names })).value(topic);
    if (current.get('cleanup.policy')?.value?.includes('compact') === true) {
      const problem = `topic ${name} is compacted, so a job is lost when a later one has the same key`;
      throw new TrunklineError('ENGINE_REFUSED', `${problem}; set cleanup.policy=delete, or rename the queue`);
    }
    // Deleting before offset 0 only tests that deletions are allowed. If they are not, the topic must keep its
    // retention, so this test comes first.
    (await topics.deleteRecords([{ topic: name, partition: 0, before: 0 }])).check();
    const limits = limitsOf(current);
    if (limits.length === 0) return;
    const set = Object.fromEntries(limits);
    (await configs.alter([{ ...topic, set }])).check();
    this.logger.info(`topic ${name} now keeps its jobs until they are finished`, set);
  }

  #warnOfSubscriber(topic: string, group: string): void {
    this.#withSubscribers.add(topic);
    this.logger.warn(
      `queue ${topic} shares its topic with the subscriber ${group}, so its jobs can expire or run again; give the ` +
        `queue a new name, or delete the topic ${channelFor(group, 'dead')} once that subscriber is retired`,
    );
  }
}

/** The entries of `UNLIMITED` that a topic with these configs lacks. */
function limitsOf(configs: ReadonlyMap<string, { readonly value: string | null | undefined }>): [string, string][] {
  return Object.entries(UNLIMITED).filter(([config]) => Number(configs.get(config)?.value ?? -1) >= 0);
}
