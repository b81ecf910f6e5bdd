import { type ChannelSpec, TrunklineError } from '@trunkline/bus';
import { Admin, type Cluster, type KafkaError, type NewTopic, type TopicImage } from '@trunkline/client';
import { type Logger, asError } from '@trunkline/kernel';
import { BrokerShortage } from './broker-shortage.js';
import { asTrunklineError } from './errors.js';
import type { KafkaSettings } from './options.js';
import { progressOf } from './progress-text.js';
import { FLUSH_CONFIG, JOBS_KEPT_MS, checkTopicConfigs, topicConfigs } from './topic-configs.js';

const GROUP_TIMEOUT_MS = 5_000;
const PAUSE_FIRST_MS = 10;
const PAUSE_MAX_MS = 500;

/** How long a broker may take to hear of a topic that another has made. */
const HEARD_MS = 5_000;

/** A topic that was created earlier. Rejects with ENGINE_REFUSED when no broker knows of it. */
export async function existingTopic(cluster: Cluster, channel: string): Promise<TopicImage> {
  const { clock } = cluster.ports;
  const untilMs = clock.monotonicMs() + HEARD_MS;
  for (;;) {
    const topic = await cluster.topic(channel);
    if (topic !== undefined && topic.partitions.length > 0) return topic;
    if (clock.monotonicMs() >= untilMs) {
      throw new TrunklineError('ENGINE_REFUSED', `topic ${channel} does not exist; make it before (ensure)`);
    }
    await new Promise<void>((resolve) => cluster.after(PAUSE_MAX_MS, resolve));
  }
}

/** Makes topics that are missing. */
export class Channels {
  /** Whether the brokers know our flush mode per topic; undefined until one of them was asked. */
  #knowsFlush: boolean | undefined;
  /** Managed services may restrict segment.ms. */
  #withSegmentMs = true;
  readonly #admin: Admin;
  /** The specs of the topics that `ensure` has created or found. */
  readonly #ensured = new Map<string, ChannelSpec>();
  /** Topics that were created here with configs that are known to keep their messages. */
  readonly #sound = new Set<string>();
  readonly #restoring = new Set<string>();
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    private readonly logger: Logger,
  ) {
    this.#admin = new Admin(cluster);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#admin.close();
  }

  /** Creates a topic again, in the background, if it was ensured earlier and has been deleted since. */
  restore(channel: string): void {
    const spec = this.#ensured.get(channel);
    if (spec === undefined || this.#restoring.has(channel)) return;
    this.#restoring.add(channel);
    void this.#createMissing([spec])
      .catch((reason: unknown) => {
        if (!this.#isClosed) this.logger.warn(`cannot restore topic ${channel}`, { error: asError(reason).message });
      })
      .finally(() => this.#restoring.delete(channel));
  }

  /** The same, but only for the bus's own topics: a subscriber does not undo the deletion of an application's topic. */
  restoreInternal(channel: string): void {
    if (this.#ensured.get(channel)?.isInternal === true) this.restore(channel);
  }

  /**
   * Makes what is missing, and waits until every partition has a leader; also for brokers that are away, when there are
   * too few for the replicas. Rejects with ENGINE_UNAVAILABLE after `deliveryTimeoutMs`, with ENGINE_REFUSED when waiting
   * does not help.
   */
  async ensure(specs: readonly ChannelSpec[]): Promise<void> {
    await this.#createMissing(specs);
    const first: ChannelSpec[] = [];
    for (const spec of specs) {
      if (this.#ensured.has(spec.channel)) continue;
      this.#ensured.set(spec.channel, spec);
      first.push(spec);
    }
    // A broker may not yet know a topic that was just created with the right configs.
    await checkTopicConfigs(
      this.#admin,
      first.filter(({ channel }) => !this.#sound.has(channel)),
      this.logger,
    );
  }

  async #createMissing(specs: readonly ChannelSpec[]): Promise<void> {
    const { clock } = this.cluster.ports;
    const deadlineMs = clock.monotonicMs() + this.settings.deliveryTimeoutMs;
    const shortage = new BrokerShortage(this.cluster);
    const byName = new Map(specs.toReversed().map((spec) => [spec.channel, spec])); // named twice: the first counts
    let wanted = [...byName.values()].filter(({ channel }) => !this.#isReady(channel));
    for (let attempt = 0; wanted.length > 0; attempt++) {
      // Once they are made, the pause of this loop counts, and not that between any two questions.
      const names = wanted.map(({ channel }) => channel);
      await this.cluster.refresh(names, attempt > 0);
      const missing = wanted.filter(({ channel }) => !this.#exists(channel));
      const problem = missing.length === 0 ? undefined : await this.#create(missing, shortage);
      if (problem === undefined && missing.length > 0) await this.cluster.refresh(names, true);
      wanted = wanted.filter(({ channel }) => !this.#isReady(channel));
      if (wanted.length === 0) return;
      // A topic that may not be described looks missing in the image. A lookup rejects with the broker's error.
      if (attempt === 1 && problem === undefined)
        await Promise.all(wanted.map(({ channel }) => this.cluster.topic(channel)));
      if (clock.monotonicMs() > deadlineMs) {
        const why = problem ?? 'a partition has no leader';
        throw new TrunklineError('ENGINE_UNAVAILABLE', `topic ${wanted[0]!.channel} is not usable yet: ${why}`);
      }
      const pauseMs = Math.min(PAUSE_MAX_MS, PAUSE_FIRST_MS * 2 ** Math.min(attempt, 10));
      await new Promise<void>((resolve) => this.cluster.after(pauseMs, resolve));
    }
  }

  /** Members of a group. One that is not there has none. */
  async members(group: string): Promise<number> {
    const found = (await this.#admin.groups.describeClassic([group], { timeoutMs: GROUP_TIMEOUT_MS })).get(group);
    if (found?.ok === true) return found.value.members.length;
    if (found?.error.is('GROUP_ID_NOT_FOUND') === true) return 0;
    throw asTrunklineError(found?.error);
  }

  /** Records between what a group has committed, or a partition's begin, and the end, but for those it has finished. */
  async lag(channel: string, groupId: string): Promise<number> {
    await this.cluster.refresh([channel]);
    const image = this.cluster.image.topics.get(channel);
    const partitions = (image?.partitions ?? []).map(({ partition }) => ({ topic: channel, partition }));
    const options = { timeoutMs: GROUP_TIMEOUT_MS };
    const listed = await this.#admin.groups.listOffsets([{ groupId, partitions }], options);
    const committed = listed.value(groupId);
    const edges = (at: 'earliest' | 'latest'): ReturnType<Admin['offsets']['list']> =>
      this.#admin.offsets.list(
        partitions.map((place) => ({ ...place, at })),
        options,
      );
    const [starts, ends] = await Promise.all([edges('earliest'), edges('latest')]);
    const behind = partitions.map((place) => {
      const start = starts.value(place).offset ?? 0;
      const { offset = start, metadata = '' } = committed.get(place)?.value ?? {};
      const { finished } = progressOf(offset, metadata);
      const done = finished.reduce((sum, { from, until }) => sum + Math.max(0, until - Math.max(start, from)), 0);
      return (ends.value(place).offset ?? 0) - Math.max(start, offset) - done;
    });
    return behind.reduce((sum, each) => sum + Math.max(0, each), 0);
  }

  #exists(channel: string): boolean {
    return (this.cluster.image.topics.get(channel)?.partitions.length ?? 0) > 0;
  }

  #isReady(channel: string): boolean {
    const partitions = this.cluster.image.topics.get(channel)?.partitions ?? [];
    return partitions.length > 0 && partitions.every(({ leader }) => leader >= 0);
  }

  /** Asks once. Answers what went wrong when it may go right later; throws when it never will. */
  async #create(specs: readonly ChannelSpec[], shortage: BrokerShortage): Promise<string | undefined> {
    for (const spec of specs) if (this.#knowsFlush === undefined && spec.flush === 'os') await this.#detectFlush(spec);
    const topics = specs.map((spec) => this.#newTopic(spec));
    const made = await this.#admin.topics.create(topics, { timeoutMs: this.settings.requestTimeoutMs });
    let problem: string | undefined;
    const rejected: ChannelSpec[] = [];
    const brief: string[] = [];
    let short: { readonly name: string; readonly error: KafkaError } | undefined;
    for (const [index, spec] of specs.entries()) {
      const name = spec.channel;
      const error = made.get(name)?.error;
      if (error === undefined) {
        if (this.#ensured.has(name)) this.logger.warn(`topic ${name} was deleted and has been created again, empty`);
        const configs = { ...topics[index]!.configs, ...Object.fromEntries(made.get(name)?.value?.configs ?? []) };
        const keptMs = Number(configs['retention.ms']);
        if (spec.isWork === true && keptMs >= 0 && keptMs < JOBS_KEPT_MS) brief.push(name);
        else if (
          spec.compact === true ||
          (!Number.isNaN(keptMs) && configs['cleanup.policy']?.includes('compact') !== true)
        )
          this.#sound.add(name);
      } else if (error.code === 'TOPIC_ALREADY_EXISTS') continue;
      else if (error.is('POLICY_VIOLATION', 'INVALID_CONFIG') && topics[index]!.configs?.['segment.ms'] !== undefined) {
        rejected.push(spec);
      } else if (error.code === 'INVALID_REPLICATION_FACTOR') short ??= { name, error };
      else if (error.retriable) problem = error.message;
      else throw new TrunklineError('ENGINE_REFUSED', `topic ${name} cannot be made: ${error.code}: ${error.detail}`);
    }
    if (brief.length > 0) await this.#keepLonger(brief);
    if (short !== undefined) problem = await shortage.explain(short.name, short.error);
    if (rejected.length === 0) return problem;
    this.#withSegmentMs = false;
    this.logger.debug('the brokers rejected a topic with segment.ms; creating topics without it');
    return (await this.#create(rejected, shortage)) ?? problem;
  }

  /** A dry run of CreateTopics lists the configs that a topic would have. Only our broker lists the flush config. */
  async #detectFlush(spec: ChannelSpec): Promise<void> {
    const options = { validateOnly: true, timeoutMs: this.settings.requestTimeoutMs };
    const outcome = (await this.#admin.topics.create([this.#newTopic(spec)], options)).get(spec.channel);
    if (outcome?.ok === true) this.#knowsFlush = outcome.value.configs?.has(FLUSH_CONFIG) === true;
  }

  /** For brokers that keep messages for less than jobs need, where nothing else is said. */
  async #keepLonger(names: readonly string[]): Promise<void> {
    const topics = names.map(
      (name) => ({ type: 'topic', name, set: { 'retention.ms': String(JOBS_KEPT_MS) } }) as const,
    );
    const changed = await this.#admin.configs.alter(topics, { timeoutMs: this.settings.requestTimeoutMs });
    // The check that follows the creation reports the others.
    for (const topic of topics) if (changed.get(topic)?.ok === true) this.#sound.add(topic.name);
  }

  #newTopic(spec: ChannelSpec): NewTopic {
    const partitions = spec.partitions ?? this.settings.partitions;
    const { replicationFactor, messageBytesMax } = this.settings;
    return {
      name: spec.channel,
      configs: topicConfigs(spec, {
        messageBytesMax,
        withFlush: this.#knowsFlush === true,
        withSegmentMs: this.#withSegmentMs,
      }),
      ...(partitions > 0 && { partitions }),
      ...(replicationFactor > 0 && { replicationFactor }),
    };
  }
}
