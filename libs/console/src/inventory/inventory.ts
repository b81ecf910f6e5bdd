import { type ChannelRange, type ServerState, type Inspector, engineFor, sharedChannels } from '@trunkline/bus/engine';
import { GroupControls, busTopics, channelsOf } from '@trunkline/bus/internal';
import type { Admin } from '@trunkline/kafka-client';
import { hasRole } from '@trunkline/kernel';
import type { ClusterSummary, GroupView } from '../cluster/api-types.js';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import { kafkaOf } from '../core/servers.js';
import type { DeadLetterCount } from '../dead-letters/api-types.js';
import type { QueueList } from '../queues/api-types.js';
import { BrokerProbes, PING_TIMEOUT_MS } from './broker-probes.js';
import { Cached } from './cached.js';
import { DeadLetterCounter } from './dead-letter-counter.js';
import { QueueStatistics, type WorkerActivity, queueNames } from './queue-statistics.js';
import { isOffline, isUnderReplicated } from './figures.js';
import { withStoredGroups } from './stored-groups.js';
import { type StoredEntry, type StoredQueues, loadStoredQueues } from './stored-queues.js';
import { type SubscriberState, SubscriberStatistics } from './subscriber-statistics.js';

const TIMEOUT_MS = 8_000;
const CHANNEL_NAME = /^[a-zA-Z0-9._-]{1,249}$/;
/** The topics whose offsets the statistics need, whether or not a group reads them. */
const MEASURED = ['dead', 'redriven', 'high', 'schedule', 'delays', 'jobs', 'sharedDelays', 'pauses'] as const;

type DeclaredQueue = readonly [name: string, isTracked: boolean];

/**
 * What an engine holds: brokers, topics, groups, queues and dead letters. All screens share one instance, which loads on
 * demand and keeps each result for about a second. It never creates or changes anything.
 */
export class Inventory {
  readonly inspector: Inspector;
  /** Undefined unless the topics' engine speaks the Kafka protocol. */
  readonly admin: Admin | undefined;
  readonly probes: BrokerProbes | undefined;
  /** Receives each new result of `queues`, from any caller. */
  onQueues: ((list: QueueList) => void) | undefined;
  readonly #cluster: Cached<ServerState>;
  readonly #deadLetters: Cached<readonly DeadLetterCount[]>;
  readonly #stored: Cached<StoredQueues>;
  readonly #queues: Cached<QueueList>;
  readonly #subscribers: Cached<SubscriberState>;
  readonly #controls: GroupControls;
  /** Whether the latest load of the cluster found a broker down, or could not list all groups. */
  #isUnresponsive = false;

  /**
   * `announcedQueues` gives the queues that running processes use, `activityOf` what their workers report, and
   * `announcedGroups` the groups of their subscribers.
   */
  constructor(
    private readonly context: ConsoleContext,
    private readonly announcedQueues: () => Promise<readonly DeclaredQueue[]> = () => Promise.resolve([]),
    activityOf: (queue: string) => WorkerActivity = () => ({}),
    announcedGroups: () => ReadonlySet<string | undefined> = () => new Set(),
  ) {
    const { clock, signal } = context;
    const kafka = kafkaOf(engineFor(context.engine, 'topics'));
    this.admin = kafka?.admin({ timeoutMs: TIMEOUT_MS, requestTimeoutMs: TIMEOUT_MS, unknownTopicWaitMs: 0 });
    this.probes = kafka && new BrokerProbes(kafka);
    for (const part of [this.admin, this.probes]) signal.addEventListener('abort', () => void part?.close());
    const limits = { timeoutMs: TIMEOUT_MS, pingTimeoutMs: PING_TIMEOUT_MS };
    this.inspector = context.engine.capabilities.admin.inspector({ clock, signal, ...limits });
    this.#controls = new GroupControls(this.inspector, sharedChannels(context.sharedTopicPrefix).pauses.channel);
    const counter = new DeadLetterCounter(this.inspector);
    const statistics = new QueueStatistics(context, this.inspector, activityOf);
    const cached = <T>(load: () => Promise<T>): Cached<T> => new Cached(clock, load, () => this.#isUnresponsive);
    this.#cluster = cached(() => this.#loadCluster());
    this.#deadLetters = cached(async () => await counter.count(await this.cluster(), signal));
    const subscribers = new SubscriberStatistics(context, this.inspector);
    this.#subscribers = cached(async () => {
      const state = await this.cluster();
      return await subscribers.compute(state, await this.queueNames(state), announcedGroups());
    });
    this.#stored = cached(async () => {
      const state = await this.cluster();
      return await loadStoredQueues(
        context,
        state,
        await this.queueNames(state),
        (name) => activityOf(name).announced ?? 0,
      );
    });
    this.#queues = cached(async () => {
      const [state, stored, deadLetters] = await Promise.all([this.cluster(), this.#stored.get(), this.deadLetters()]);
      if (state.groupsError !== undefined && state.isGroupListPartial !== true) {
        throw new HttpError(503, `the workers of the queues cannot be listed: ${state.groupsError}`);
      }
      const list = await statistics.compute(state, await this.#declaredQueues(), stored, deadLetters);
      this.onQueues?.(list);
      return list;
    });
  }

  cluster(): Promise<ServerState> {
    return this.#cluster.get();
  }

  /** Like `cluster`, with the pauses, and the job store's workers as groups. Unlike `cluster`, it waits for the store. */
  async clusterWithWorkers(): Promise<ServerState> {
    const [state, stored] = await Promise.all([this.cluster(), this.#stored.get()]);
    // The groups are listed even if the console may not read the pauses. The overview reports that as a failed check.
    const controls = await this.#controls.load(state, this.context.signal).catch(() => undefined);
    const groups = new Map<string, GroupView>(withStoredGroups(state, stored).groups);
    for (const [name, group] of groups)
      if (controls?.paused.has(name) === true) groups.set(name, { ...group, isPaused: true });
    return { ...state, groups };
  }

  async summary(): Promise<ClusterSummary> {
    const { clusterId, brokers, topics, groups, groupsError, isGroupListPartial } = await this.clusterWithWorkers();
    const partitions = [...topics.values()].flatMap((topic) => topic.partitions);
    return {
      engine: this.context.engine.name,
      hasBrokers: this.admin !== undefined,
      clusterId,
      brokers,
      topics: topics.size,
      partitions: partitions.length,
      groups: groupsError === undefined ? groups.size : undefined,
      underReplicated: partitions.filter(isUnderReplicated).length,
      offline: partitions.filter(isOffline).length,
      groupsError,
      ...(isGroupListPartial && { isGroupListPartial }),
    };
  }

  /** The groups that have dead letters, those with the most open ones first. */
  deadLetters(): Promise<readonly DeadLetterCount[]> {
    return this.#deadLetters.get();
  }

  queues(): Promise<QueueList> {
    return this.#queues.get();
  }

  subscribers(): Promise<SubscriberState> {
    return this.#subscribers.get();
  }

  async queueNames(state: ServerState): Promise<ReadonlySet<string>> {
    return queueNames(state, await this.#declaredQueues());
  }

  /** Undefined unless the engine's job store owns this queue or schedule. */
  async storedQueue(name: string): Promise<StoredEntry | undefined> {
    const entry = (await this.#stored.get()).entries.get(name);
    if (typeof entry === 'string') throw new HttpError(503, `The jobs of ${name} cannot be read: ${entry}`);
    return entry;
  }

  /** The jobs that each channel of the job store holds, if that is known. Its offsets also count the store's own records. */
  async storedJobCounts(): Promise<ReadonlyMap<string, number | undefined>> {
    const { entries, channels } = await this.#stored.get();
    const countOf = (entry: StoredEntry | string | undefined): number | undefined =>
      typeof entry === 'object' && 'jobs' in entry.summary ? entry.summary.jobs : undefined;
    return new Map([...channels].map((channel) => [channel, countOf(entries.get(channel))]));
  }

  /** The stored offsets of one channel, from `sinceMs` on, without the cache. Empty if the channel does not exist. */
  async currentRanges(channel: string, sinceMs?: number): Promise<ChannelRange[]> {
    if (!CHANNEL_NAME.test(channel)) return [];
    const ranges = await this.context.engine.capabilities.admin.offsetRanges(
      channel,
      sinceMs === undefined ? {} : { sinceMs },
    );
    return ranges.map((range) => ({ channel, ...range }));
  }

  /** Makes the next calls load again. Call it after a change, and before a decision that needs the current state. */
  invalidate(): void {
    for (const cache of [this.#cluster, this.#deadLetters, this.#stored, this.#queues, this.#subscribers])
      cache.invalidate();
  }

  async #loadCluster(): Promise<ServerState> {
    const state = await this.inspector.state({ offsets: (topic) => hasRole(topic, ...MEASURED) });
    this.#isUnresponsive = state.groupsError !== undefined || state.brokers.some(({ address }) => !address);
    const queues = [...(await this.queueNames(state))].flatMap((name) => channelsOf(state, name));
    const measured = await this.inspector.withOffsets(queues.map((name) => state.topics.get(name)!));
    const internal = busTopics([...state.topics.keys()], [...state.groups.keys()]);
    const topics = [...state.topics.values(), ...measured].map(
      (topic) => [topic.name, internal.has(topic.name) ? { ...topic, isInternal: true } : topic] as const,
    );
    return { ...state, topics: new Map(topics) };
  }

  async #declaredQueues(): Promise<ReadonlyMap<string, boolean>> {
    const own = this.context.bus.contracts.filter(({ kind }) => kind === 'queue');
    return new Map([
      ...(await this.announcedQueues()),
      ...own.map((queue): DeclaredQueue => [queue.name, 'tracked' in queue && queue.tracked === true]),
    ]);
  }
}
