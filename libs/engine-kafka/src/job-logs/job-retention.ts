import {
  type Subscription,
  type SubscriptionOptions,
  TrunklineError,
  unlessAborted,
  waitAtMost,
} from '@trunkline/bus/engine';
import {
  type Admin,
  type Cluster,
  type GroupPosition,
  type KafkaClient,
  KafkaError,
  type TypedGroup,
  groupPositions,
} from '@trunkline/kafka-client';
import {
  type Timer,
  channelFor,
  forwardersGroup,
  hasRole,
  isDelayLog,
  joinConditions,
  queueOfWorkers,
  workersGroup,
} from '@trunkline/kernel';
import { asTrunklineError } from '../errors.js';
import { groupTypeOf } from '../leases/group-type.js';
import { offsetRanges } from '../offset-ranges.js';
import { READY_TIMEOUT_MS } from '../readiness.js';
import { foreignTopicProblem } from './foreign-topics.js';
import { JobTopics } from './job-topics.js';
import { JOB_LOG_REMEDIES } from './remedies.js';
import { type Deletion, TopicReaders } from './topic-readers.js';

/** How often finished jobs are deleted. */
const INTERVAL_MS = 60_000;
/** How long a start or a shutdown waits for the brokers. The next deletion makes up for what was left out. */
const WAIT_MS = 5_000;
/** After this many failed deletions in a row, an error that seems temporary is reported too. */
const FAILURES_MAX = 10;
/** The most groups that a notice names. */
const NAMED_MAX = 5;

/** The topics of a queue's workers or of a delay log's forwarders. */
interface JobLog {
  readonly group: TypedGroup;
  readonly topics: readonly string[];
  /** See `SubscriptionOptions.keptFinishedCount`. */
  readonly keptCount: number;
  /** The positions of the last deletion that succeeded and that no other group held back, as JSON. */
  deleted?: string;
  /** How many deletions have failed in a row. */
  failures: number;
  hasWarned?: boolean;
  /** For health: why the last deletion left finished jobs in place. */
  notice?: string | undefined;
}

/**
 * Replaces the retention of job topics on brokers other than Trunkline's, which cannot tell a finished job from a
 * waiting one. The topics keep everything, and the records below the positions of all their groups are deleted.
 */
export class JobRetention {
  readonly #cluster: Cluster;
  readonly #topics: JobTopics;
  readonly #readers: TopicReaders;
  /** By group. A log stays after its subscription has closed, so that a deletion that failed is repeated. */
  readonly #logs = new Map<string, JobLog>();
  readonly #names = new Set<string>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly client: KafkaClient,
    private readonly admin: Admin,
  ) {
    const cluster = (this.#cluster = client.cluster);
    this.#topics = new JobTopics(admin, cluster.ports.logger);
    this.#readers = new TopicReaders(admin, cluster.ports.random);
  }

  /** Whether this process deletes the finished jobs of a topic. */
  covers(topic: string): boolean {
    return this.#names.has(topic) && !this.#topics.hasSubscriber(topic);
  }

  /** Why the finished jobs of a queue's channels, or of their delay logs, are not being deleted. */
  notice(channels: readonly string[]): string | undefined {
    const groups = [workersGroup(channels[0]!), ...channels.map((each) => forwardersGroup(channelFor(each, 'delays')))];
    return joinConditions(groups.map((group) => this.#logs.get(group)?.notice));
  }

  /** Opens a group's subscription. For a worker, it first rejects if the brokers would not keep the jobs. */
  async subscribe(
    groupId: string,
    options: SubscriptionOptions,
    open: (options: SubscriptionOptions) => Promise<Subscription>,
  ): Promise<Subscription> {
    const { channels: topics, isWork, keptFinishedCount: keptCount = 0, from, signal } = options;
    const isWorker = isWork === true && groupId === workersGroup(topics[0]!);
    if (!isWorker && groupId !== forwardersGroup(topics[0]!)) return await open(options);
    // `latest` is for a queue's first start. After the offsets have expired, it would skip and delete the waiting jobs.
    const resumes = from === 'latest' && (await unlessAborted(signal, () => this.#hasDeletedJobs(topics)));
    if (isWorker) await unlessAborted(signal, () => this.#checkQueue(topics));
    for (const topic of topics) this.#names.add(topic);
    const subscription = await open(resumes ? { ...options, from: 'earliest' } : options);
    const type = subscription.status().sharing === 'leases' ? 'share' : 'classic';
    const log: JobLog = { group: { groupId, type }, topics, keptCount, failures: 0 };
    this.#logs.set(groupId, log);
    void subscription.ended.then(() => (this.#isClosed ? undefined : this.#deleteFinished(log)));
    if (this.#timer === undefined) this.#schedule();
    return subscription;
  }

  /** Deletes the finished jobs a last time. Call this after the subscriptions have closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await waitAtMost(this.#cluster.ports.clock, WAIT_MS, this.#deleteAllFinished());
  }

  /** Whether workers have deleted from one of the topics: it has no retention, and yet its first records are missing. */
  async #hasDeletedJobs(topics: readonly string[]): Promise<boolean> {
    const unlimited = await this.#topics.withoutRetention(topics);
    const ranges = await Promise.all(unlimited.map((topic) => offsetRanges(this.#cluster, topic, {})));
    return ranges.flat().some(({ start }) => start > 0);
  }

  /**
   * Rejects if the brokers would not keep a queue's jobs. Its delay logs are checked here too, because their forwarders
   * join in the background and cannot fail a start.
   */
  async #checkQueue(channels: readonly string[]): Promise<void> {
    const queue = channels[0]!;
    const topics = channels.flatMap((channel) => [channel, channelFor(channel, 'delays')]);
    const refusal = (cause: unknown): Error => new TrunklineError('ENGINE_REFUSED', problemOf(queue, cause), { cause });
    // An outage must not skip this check, because the group has a position on the topic once the worker has joined.
    const foreign = await this.#findForeignTopic(channels).catch((reason: unknown) => {
      throw isRefusal(reason) ? refusal(reason) : asTrunklineError(reason);
    });
    if (foreign !== undefined) throw new TrunklineError('ENGINE_REFUSED', `queue ${queue}: ${foreign}`);
    const checked = this.#keepJobs(workersGroup(queue), topics);
    if (!(await waitAtMost(this.#cluster.ports.clock, WAIT_MS, checked))) return;
    await checked.catch((reason: unknown) => {
      if (isRefusal(reason)) throw refusal(reason);
    });
  }

  /** Explains why one of a queue's topics, which its workers have never joined, may belong to another application. */
  async #findForeignTopic(channels: readonly string[]): Promise<string | undefined> {
    const queue = channels[0]!;
    const candidates = channels.filter((name) => !isDelayLog(name) && !hasRole(name, 'schedule', 'schedules'));
    for (const topic of await this.#topics.withoutSubscribers(candidates)) {
      const ranges = (await offsetRanges(this.#cluster, topic, {})).filter(({ start, end }) => start < end);
      if (ranges.length === 0 || (await this.#hasJoined(workersGroup(queue), topic))) continue;
      const problem = await foreignTopicProblem(this.client, this.#topics, { queue, topic, ranges });
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  /** A share group lists a topic from its first join, but Kafka stores its start offsets only after some finished jobs. */
  async #hasJoined(groupId: string, topic: string): Promise<boolean> {
    const type = await groupTypeOf(this.#cluster, this.admin, groupId, READY_TIMEOUT_MS);
    if (type !== 'share') return (await this.#positionsOf({ groupId, type })).some((each) => each.topic === topic);
    const listed = (await this.admin.shareGroups.describeOffsets([{ groupId }])).value(groupId);
    return [...listed].some(([partition]) => partition.topic === topic);
  }

  async #positionsOf(group: TypedGroup): Promise<readonly GroupPosition[]> {
    const { value = [], error } = (await groupPositions(this.admin, [group])).get(group.groupId)!;
    if (error !== undefined && !error.is('GROUP_ID_NOT_FOUND')) throw error;
    return value;
  }

  /** Resolves with the topics whose finished jobs may be deleted. */
  async #keepJobs(groupId: string, topics: readonly string[]): Promise<readonly string[]> {
    const queue = queueOfWorkers(groupId);
    if (queue !== undefined) await this.#topics.requireVisibleSubscribers(queue);
    const own = await this.#topics.withoutSubscribers(topics);
    await Promise.all(own.map((topic) => this.#topics.keepJobs(topic)));
    return own;
  }

  #schedule(): void {
    if (this.#isClosed) return;
    this.#timer = this.#cluster.after(INTERVAL_MS, () => void this.#deleteAllFinished().then(() => this.#schedule()));
  }

  async #deleteAllFinished(): Promise<void> {
    await Promise.all([...this.#logs.values()].map((log) => this.#deleteFinished(log)));
  }

  /**
   * Deletes the records that a log's group has finished, and that every other group has read. Only positions that the
   * coordinator has stored count, so no member can need a deleted record. Never rejects.
   */
  async #deleteFinished(log: JobLog): Promise<void> {
    try {
      const finished = (await this.#positionsOf(log.group)).map(({ topic, partition, committed }) => ({
        topic,
        partition,
        before: Math.max(0, committed - log.keptCount),
      }));
      if (JSON.stringify(finished) === log.deleted) log.notice = undefined;
      else await this.#deleteBefore(log, finished);
      log.failures = 0;
      log.hasWarned = false;
    } catch (reason) {
      log.failures += 1;
      if (!isRefusal(reason) && log.failures < FAILURES_MAX) return;
      log.notice = isRefusal(reason)
        ? problemOf(log.topics[0]!, reason)
        : `topic ${log.topics[0]} grows, because deleting its finished jobs keeps failing: ${asTrunklineError(reason).detail}`;
      if (log.hasWarned !== true) this.#cluster.ports.logger.warn(log.notice);
      log.hasWarned = true;
    }
  }

  async #deleteBefore(log: JobLog, finished: readonly Deletion[]): Promise<void> {
    const own = await this.#keepJobs(log.group.groupId, log.topics);
    const wanted = finished.filter(({ topic }) => own.includes(topic));
    const { ends, behind } = await this.#readers.limit(log.group.groupId, wanted);
    const starts = await this.admin.topics.deleteRecords(ends);
    starts.check();
    // A group that is behind holds nothing back if the records were deleted before it came.
    const isDone = wanted.every((end) => starts.value(end).logStartOffset >= end.before);
    if (isDone) log.deleted = JSON.stringify(finished);
    const groups = behind.slice(0, NAMED_MAX).join(', ') + (behind.length > NAMED_MAX ? ' and others' : '');
    log.notice =
      isDone || behind.length === 0
        ? undefined
        : `finished jobs stay in ${log.topics[0]} until these groups have read them or are deleted: ${groups}`;
  }
}

/**
 * Whether only an operator can fix an error. Errors about a deleted topic or group, or a position past the end, are
 * temporary.
 */
function isRefusal(reason: unknown): boolean {
  if (!(reason instanceof KafkaError)) return reason instanceof TrunklineError && !reason.retriable;
  return !reason.retriable && !reason.is('CLOSED', 'GROUP_ID_NOT_FOUND', 'OFFSET_OUT_OF_RANGE', 'UNKNOWN_SERVER_ERROR');
}

function problemOf(queue: string, reason: unknown): string {
  const cause = asTrunklineError(reason).detail;
  return `queue ${queue} cannot keep its unfinished jobs and delete the finished ones: ${cause}; ${JOB_LOG_REMEDIES}`;
}
