import { SimClient, NoResponseError } from '../broker/node.js';
import type { BusProcess } from './bus-process.js';
import { EVENTS_GROUP, type EventHistory, SimPublisher, SimSubscriber, eventNumber, events } from './events.js';
import { SimHost } from './host.js';
import { addPartitions, committedOffsets, createTopic, deleteTopic, partitionCount, readLog } from './raw-requests.js';
import type { SystemEnvironment, Workload } from './workload.js';

const MEMBERS_MAX = 2;
const PARTITIONS_MAX = 6;
const BLOCKED_MS_MAX = 6_000;
const HOUR_MS = 3_600_000;
/** More than the offset retention. Three such jumps stay within the log retention of a week. */
const CLOCK_JUMP_MS = 25 * HOUR_MS;
const CLOCK_JUMPS_MAX = 3;
/** Time for the group to become empty, and later for the broker's next expiry check. */
const EXPIRY_WAIT_MS = 8_000;

/** Broker settings that let offsets expire within a run. */
export const OFFSET_EXPIRY_CONFIG = {
  'offsets.retention.minutes': String(24 * 60),
  'offsets.retention.check.interval.ms': '500',
};

/**
 * A publisher, a consumer group and a broadcast subscriber on a topic that changes while they run: it gains partitions, it
 * is deleted and re-created, and the group's offsets expire. The subscribers' event loops are blocked at times.
 *
 * Two things are excused. An event whose send started before a deletion finished may be lost with the old topic. A committed
 * event may be delivered again after the offsets have expired.
 */
export class TopicChangeWorkload implements Workload {
  readonly #history: EventHistory = { nextEvent: 0, acknowledged: new Set() };
  readonly #violations: string[] = [];
  readonly #client: SimClient;
  readonly #from: 'earliest' | 'latest';
  readonly #publisher: SimPublisher;
  readonly #broadcastSubscriber: SimSubscriber;
  readonly #members: SimSubscriber[] = [];
  readonly #stopped: BusProcess[] = [];
  readonly #handledByGroup = new Set<number>();
  readonly #handledByBroadcast = new Set<number>();
  /** The events in the current topic by partition and offset, as far as they have been fetched. */
  #log: number[][] = [];
  /** Events below the group's committed offsets. Replaced when the offsets expire. */
  #committed = new Set<number>();
  /** The first event whose send started after the last deletion. */
  #firstRequired = 0;
  /** The commit check in progress. Faults wait for it, so that it sees a single incarnation of the topic. */
  #checking: Promise<void> | undefined;
  /** The index of the first warning after the last expiry that deleted a committed offset. */
  #expiredAtWarning: number | undefined;
  #clockJumps = 0;
  #nextHostId = 0;

  constructor(private readonly env: SystemEnvironment) {
    this.#client = new SimClient(env.node);
    this.#from = env.sim.random.chance(25) ? 'latest' : 'earliest';
    this.#publisher = new SimPublisher(this.#newHost('publisher'), this.#history);
    const onEvent = (event: number): void => void this.#handledByBroadcast.add(event);
    this.#broadcastSubscriber = new SimSubscriber(this.#newHost('broadcast'), { broadcast: true }, onEvent);
    this.#addMember();
  }

  get hosts(): readonly SimHost[] {
    return this.#processes.map(({ host }) => host);
  }

  get acknowledgedCount(): number {
    return this.#history.acknowledged.size;
  }

  get handledCount(): number {
    return this.#handledByGroup.size;
  }

  /** Nothing is published before all subscribers run, so each of them must receive every event. */
  async setUp(): Promise<void> {
    while (this.#processes.some(({ bus }) => bus === undefined)) await this.#publisher.host.pause(20);
  }

  act(): void {
    const { random } = this.env.sim;
    const roll = random.below(100);
    const member = this.#members[random.below(Math.max(1, this.#members.length))];
    if (roll < 82) this.#publisher.publish();
    else if (roll < 92) this.poll();
    else if (roll < 96) this.#addMember();
    else if (member === undefined) return;
    else if (roll < 97) this.#crash(member);
    else if (roll < 98) member.leave();
    else
      void (random.chance(70) ? member : this.#broadcastSubscriber).host.blockEventLoop(random.below(BLOCKED_MS_MAX));
    for (const left of this.#members.filter(({ hasLeft }) => hasLeft)) this.#crash(left);
  }

  async injectFault(): Promise<void> {
    await this.#checking;
    const roll = this.env.sim.random.below(100);
    // A `from: 'latest'` group that has lost its offsets skips to the end by definition, so it only gets new partitions.
    if (roll < 45 || this.#from === 'latest') await this.#addPartitions();
    else if (roll < 85) await this.#recreateTopic();
    else await this.#expireOffsets();
  }

  poll(): void {
    if (this.#checking !== undefined || !this.env.node.up) return;
    this.#checking = this.#checkCommits()
      .catch((reason: unknown) => {
        if (!(reason instanceof NoResponseError))
          this.#violations.push(`cannot read ${events.name}: ${String(reason)}`);
      })
      .finally(() => (this.#checking = undefined));
  }

  beginRecovery(): void {
    if (this.#members.every(({ isLeaving }) => isLeaving)) this.#addMember(true);
    for (let count = 0; count < 10; count++) this.#publisher.publish();
  }

  pendingWork(): string[] {
    const required = [...this.#required, ...this.#log.flat()];
    const missing = (what: string, done: ReadonlySet<number>): string[] => {
      const left = [...new Set(required)].filter((event) => !done.has(event));
      return left.length === 0 ? [] : [`${what} ${left.length} events, including event ${left[0]}`];
    };
    return [
      ...(this.#publisher.inFlight > 0 ? ['the publisher has sends in flight'] : []),
      ...missing('the group has not handled', this.#handledByGroup),
      ...missing('the group has not committed', this.#committed),
      ...missing('the broadcast subscriber has not handled', this.#handledByBroadcast),
      ...this.#processes.flatMap((process) => process.healthProblems()),
    ];
  }

  async check(client: SimClient): Promise<void> {
    await this.#checking;
    const stored: number[] = [];
    for (let index = await partitionCount(client, events.name); index-- > 0;) {
      stored.push(...(await readLog(client, events.name, index)).map(({ value }) => eventNumber(value)));
    }
    for (const event of this.#required) {
      if (!stored.includes(event)) this.#violations.push(`event ${event} was acknowledged but is not in the log`);
    }
    if (new Set(stored).size < stored.length) this.#violations.push('the log contains an event twice');
    const since = this.#expiredAtWarning;
    if (since !== undefined && !this.env.sim.hasWarning('offsets.retention.minutes', since)) {
      this.#violations.push('the group restarted from expired offsets without logging a warning');
    }
  }

  takeViolations(): string[] {
    const processes = [...this.#processes, ...this.#stopped];
    return [...this.#violations.splice(0), ...processes.flatMap(({ violations }) => violations.splice(0))];
  }

  end(): void {
    for (const host of this.hosts) if (host.alive) host.crash(true);
  }

  get #processes(): readonly BusProcess[] {
    return [this.#publisher, this.#broadcastSubscriber, ...this.#members];
  }

  get #required(): readonly number[] {
    return [...this.#history.acknowledged].filter((event) => event >= this.#firstRequired);
  }

  async #addPartitions(): Promise<void> {
    const { sim } = this.env;
    const count = (await partitionCount(this.#client, events.name)) + 1 + sim.random.below(2);
    if (count > PARTITIONS_MAX) return;
    const error = await addPartitions(this.#client, events.name, count);
    if (error !== 'NONE') throw new Error(`cannot add partitions to ${events.name}: ${error}`);
    sim.recordFault('partitions added', `${count} in total`);
  }

  async #recreateTopic(): Promise<void> {
    const { sim, node } = this.env;
    const deleted = await deleteTopic(this.#client, events.name);
    if (deleted !== 'NONE') throw new Error(`cannot delete ${events.name}: ${deleted}`);
    this.#firstRequired = this.#history.nextEvent;
    this.#log = [];
    this.#expiredAtWarning = undefined;
    await sim.pause(sim.random.below(sim.random.chance(30) ? 2_000_000 : 1_000), 'topic is missing', node.lifetime);
    const created = await createTopic(this.#client, events.name, 1 + sim.random.below(4), 7 * 24 * HOUR_MS);
    // A send that was in flight may have created the topic first.
    if (created !== 'NONE' && created !== 'TOPIC_ALREADY_EXISTS')
      throw new Error(`cannot create ${events.name}: ${created}`);
    sim.recordFault('topic re-created', created);
  }

  /** Stops the whole group and moves the wall clock forward, so that the broker's own expiry deletes the offsets. */
  async #expireOffsets(): Promise<void> {
    const { sim } = this.env;
    if (this.#clockJumps === CLOCK_JUMPS_MAX || !(await this.#hasOffsets())) return;
    this.#clockJumps += 1;
    for (const member of this.#members.slice()) this.#crash(member);
    this.#committed = new Set();
    // While a group has this topic, its offsets last as long as its events.
    await deleteTopic(this.#client, `${EVENTS_GROUP}.dead`);
    // The retention period starts when the group is empty, which a session timeout and a rebalance can delay.
    await this.#publisher.host.pause(EXPIRY_WAIT_MS);
    sim.advanceWallClock(CLOCK_JUMP_MS);
    await this.#publisher.host.pause(1_000);
    if (!(await this.#hasOffsets())) {
      sim.recordFault('offsets expired', EVENTS_GROUP);
      this.#expiredAtWarning = sim.warnings.length;
    }
    this.#addMember();
  }

  async #hasOffsets(): Promise<boolean> {
    const offsets = await committedOffsets(this.#client, EVENTS_GROUP, events.name, PARTITIONS_MAX);
    return offsets?.some((offset) => offset > 0) === true;
  }

  /** A committed offset must not pass an event of the current topic that the group has not handled. */
  async #checkCommits(): Promise<void> {
    const count = await partitionCount(this.#client, events.name);
    const offsets = (await committedOffsets(this.#client, EVENTS_GROUP, events.name, count)) ?? [];
    for (const [partition, offset] of offsets.entries()) {
      const log = (this.#log[partition] ??= []);
      const appended = await readLog(this.#client, events.name, partition, log.length);
      log.push(...appended.map(({ value }) => eventNumber(value)));
      const committed = log.slice(0, Math.max(0, offset));
      const skipped = committed.find((event) => !this.#handledByGroup.has(event));
      const prefix = `${EVENTS_GROUP} committed offset ${offset} in partition ${partition}`;
      if (offset > log.length) this.#violations.push(`${prefix}, which ends at ${log.length}`);
      else if (skipped !== undefined) this.#violations.push(`${prefix} without handling event ${skipped}`);
      for (const event of committed) this.#committed.add(event);
    }
  }

  #addMember(isRequired = false): void {
    if (this.#members.length >= MEMBERS_MAX && !isRequired) return;
    const host = this.#newHost('subscriber');
    // An event that was in flight during a deletion may be written to both topics, and is then delivered twice.
    const committedBeforeStart = new Set([...this.#committed].filter((event) => event >= this.#firstRequired));
    const onEvent = (event: number): void => {
      this.#handledByGroup.add(event);
      if (!committedBeforeStart.has(event) || event < this.#firstRequired) return;
      this.#violations.push(`${host.name} received event ${event}, which was committed before the process started`);
    };
    this.#members.push(new SimSubscriber(host, { from: this.#from }, onEvent));
  }

  #crash(member: SimSubscriber): void {
    member.host.crash(this.env.sim.random.chance(60));
    this.#stopped.push(...this.#members.splice(this.#members.indexOf(member), 1));
  }

  #newHost(role: string): SimHost {
    return new SimHost(this.env.sim, this.env.network, `${role}${this.#nextHostId++}`);
  }
}
