import {
  type Subscription,
  type SubscriptionOptions,
  TrunklineError,
  unlessAborted,
  waitAtMost,
} from '@trunkline/bus/engine';
import { type Admin, type Cluster, KafkaError, type TypedGroup, groupPositions } from '@trunkline/kafka-client';
import { type Timer, channelFor, forwardersGroup, queueOfWorkers, workersGroup } from '@trunkline/kernel';
import { asTrunklineError } from '../errors.js';
import { offsetRanges } from '../offset-ranges.js';
import { JobTopics } from './job-topics.js';
import { JOB_LOG_REMEDIES } from './remedies.js';

/**
 * How often finished jobs are deleted. After a crash, the jobs that finished since the last deletion run again if the
 * group's offsets expire too.
 */
const INTERVAL_MS = 60_000;
/** How long a start or a shutdown waits for the brokers. The next deletion makes up for what was left out. */
const WAIT_MS = 5_000;

/** The topics of a queue's workers or of a delay log's forwarders. */
interface JobLog {
  readonly group: TypedGroup;
  readonly topics: readonly string[];
  /** See `SubscriptionOptions.keptFinishedCount`. */
  readonly keptCount: number;
  /** The positions of the last deletion that succeeded, as JSON. */
  deleted?: string;
  hasWarned?: boolean;
}

/**
 * Replaces the retention of job topics on brokers other than Trunkline's, which cannot tell a finished job from a
 * waiting one. The topics keep everything, and the records below their group's position are deleted. A group whose
 * offsets have expired therefore starts at its first unfinished job.
 */
export class JobRetention {
  readonly #topics: JobTopics;
  /** By group. A log stays after its subscription has closed, so that a deletion that failed is repeated. */
  readonly #logs = new Map<string, JobLog>();
  readonly #names = new Set<string>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly admin: Admin,
  ) {
    this.#topics = new JobTopics(admin, cluster.ports.logger);
  }

  /** Whether this process deletes the finished jobs of a topic. */
  covers(topic: string): boolean {
    return this.#names.has(topic) && !this.#topics.hasSubscriber(topic);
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
    const log = { group: { groupId, type }, topics, keptCount } as const;
    this.#logs.set(groupId, log);
    void subscription.ended.then(() => (this.#isClosed ? undefined : this.#deleteFinished(log)));
    if (this.#timer === undefined) this.#schedule();
    return subscription;
  }

  /** Deletes the finished jobs a last time. Call this after the subscriptions have closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await waitAtMost(this.cluster.ports.clock, WAIT_MS, this.#deleteAllFinished());
  }

  /** Whether workers have deleted from one of the topics: it has no retention, and yet its first records are missing. */
  async #hasDeletedJobs(topics: readonly string[]): Promise<boolean> {
    const unlimited = await this.#topics.withoutRetention(topics);
    const ranges = await Promise.all(unlimited.map((topic) => offsetRanges(this.cluster, topic, {})));
    return ranges.flat().some(({ start }) => start > 0);
  }

  /**
   * Rejects if the brokers would not keep a queue's jobs. Its delay logs are checked here too, because their forwarders
   * join in the background and cannot fail a start.
   */
  async #checkQueue(channels: readonly string[]): Promise<void> {
    const queue = channels[0]!;
    const topics = channels.flatMap((channel) => [channel, channelFor(channel, 'delays')]);
    const checked = this.#keepJobs(workersGroup(queue), topics);
    if (!(await waitAtMost(this.cluster.ports.clock, WAIT_MS, checked))) return;
    await checked.catch((reason: unknown) => {
      if (isRefusal(reason)) throw new TrunklineError('ENGINE_REFUSED', problemOf(queue, reason), { cause: reason });
    });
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
    this.#timer = this.cluster.after(INTERVAL_MS, () => void this.#deleteAllFinished().then(() => this.#schedule()));
  }

  async #deleteAllFinished(): Promise<void> {
    await Promise.all([...this.#logs.values()].map((log) => this.#deleteFinished(log)));
  }

  /**
   * Deletes the records below a group's committed positions. Only positions that the coordinator has stored count, so
   * no member can need a deleted record. Never rejects.
   */
  async #deleteFinished(log: JobLog): Promise<void> {
    try {
      const { value = [], error } = (await groupPositions(this.admin, [log.group])).get(log.group.groupId)!;
      if (error !== undefined) throw error;
      const ends = value.map(({ topic, partition, committed }) => ({
        topic,
        partition,
        before: Math.max(0, committed - log.keptCount),
      }));
      if (JSON.stringify(ends) === log.deleted) return;
      const own = await this.#keepJobs(log.group.groupId, log.topics);
      (await this.admin.topics.deleteRecords(ends.filter(({ topic }) => own.includes(topic)))).check();
      log.deleted = JSON.stringify(ends);
    } catch (reason) {
      if (!isRefusal(reason) || log.hasWarned === true) return;
      log.hasWarned = true;
      this.cluster.ports.logger.warn(problemOf(log.topics[0]!, reason));
    }
  }
}

/**
 * Whether only an operator can fix an error. Errors about a deleted topic or group, or a position past the end, are
 * temporary.
 */
function isRefusal(reason: unknown): boolean {
  if (!(reason instanceof KafkaError)) return reason instanceof TrunklineError;
  return !reason.retriable && !reason.is('CLOSED', 'GROUP_ID_NOT_FOUND', 'OFFSET_OUT_OF_RANGE', 'UNKNOWN_SERVER_ERROR');
}

function problemOf(queue: string, reason: unknown): string {
  const cause = asTrunklineError(reason).detail;
  return `queue ${queue} cannot keep its unfinished jobs and delete the finished ones: ${cause}; ${JOB_LOG_REMEDIES}`;
}
