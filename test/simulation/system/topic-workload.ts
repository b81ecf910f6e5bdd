import { SimClient } from '../broker/node.js';
import { GroupHistory, TopicHistory } from './history.js';
import { SimHost } from './host.js';
import { createTopic, readLog } from './raw-requests.js';
import { SimMember } from './member.js';
import { OffsetPoller } from './offset-poller.js';
import { SimFetcher } from './fetcher.js';
import { SimSender } from './sender.js';
import type { SystemEnvironment, Workload } from './workload.js';

const PARTITIONS_MAX = 4;
const SENDERS_MAX = 3;
const MEMBERS_MAX = 4;
const SEGMENT_MS_MAX = 20_000;

/**
 * One topic with producers, a standalone reader and a consumer group. The processes start, leave and crash at random.
 */
export class TopicWorkload implements Workload {
  readonly history: TopicHistory;
  readonly group: GroupHistory;
  #senders: SimSender[] = [];
  #readers: SimFetcher[] = [];
  #members: SimMember[] = [];
  #nextHostId = 0;
  readonly #isEager: boolean;
  readonly #client: SimClient;
  readonly #offsetPoller: OffsetPoller;
  readonly #stopped: { readonly violations: string[] }[] = [];

  constructor(
    private readonly env: SystemEnvironment,
    topic: string,
  ) {
    const { random } = env.sim;
    this.history = new TopicHistory(topic, 1 + random.below(PARTITIONS_MAX));
    this.group = new GroupHistory(`g-${topic}`, this.history);
    this.#isEager = random.chance(30);
    this.#client = new SimClient(env.node);
    this.#offsetPoller = new OffsetPoller(env.node, this.group);
  }

  get hosts(): readonly SimHost[] {
    return [...this.#senders, ...this.#readers, ...this.#members].map(({ host }) => host);
  }

  get acknowledgedCount(): number {
    return this.history.acknowledgedCount;
  }

  get handledCount(): number {
    return this.group.handledCount;
  }

  async setUp(): Promise<void> {
    const { topic, partitions } = this.history;
    const { random } = this.env.sim;
    const error = await createTopic(this.#client, topic, partitions, 200 + random.below(SEGMENT_MS_MAX));
    if (error !== 'NONE') throw new Error(`cannot create ${topic}: ${error}`);
    this.#addSender();
    this.#addMember();
    this.#readers.push(new SimFetcher(this.#host('reader'), this.history));
  }

  act(): void {
    const { random } = this.env.sim;
    const roll = random.below(100);
    if (roll < 70) this.#pick(this.#senders)?.act();
    else if (roll < 85) this.poll();
    else if (roll < 88) this.#addSender();
    else if (roll < 89) this.#crashSender();
    else if (roll < 93) this.#addMember();
    else if (roll < 95) this.#crashMember();
    else if (roll < 98) this.#leave();
    else this.#restartReader();
    this.#members = this.#members.filter((member) => !member.hasLeft || this.#remove(member));
  }

  poll(): void {
    this.#offsetPoller.poll();
  }

  async check(client: SimClient): Promise<void> {
    const { history } = this;
    const logs = Array.from({ length: history.partitions }, (_, index) => readLog(client, history.topic, index));
    history.check(await Promise.all(logs));
  }

  /** Ensures that a member and a producer are running, and sends a few more records. */
  beginRecovery(): void {
    if (this.#members.every(({ host, isLeaving }) => !host.alive || isLeaving)) this.#addMember();
    if (this.#senders.length === 0) this.#addSender();
    for (const sender of this.#senders) sender.act();
  }

  pendingWork(): string[] {
    const { history, group } = this;
    const pending: string[] = [];
    for (const sender of this.#senders) if (!sender.idle) pending.push(`${sender.host.name} has sends in flight`);
    if (pending.length > 0) return pending;
    const unhandled = group.unhandled;
    if (unhandled.length > 0)
      pending.push(`${group.group} has not handled ${unhandled.length} records, including ${unhandled[0]}`);
    const ends = history.ends;
    for (const reader of this.#readers) {
      ends.forEach((end, index) => {
        if (reader.positions[index]! < end)
          pending.push(`${reader.host.name} has not read ${history.topic}/${index} up to offset ${end}`);
      });
    }
    ends.forEach((end, index) => {
      if (end > 0 && (this.#offsetPoller.committed[index] ?? -1) < end)
        pending.push(`${group.group} has not committed offset ${end} in partition ${index}`);
    });
    const members = this.#members.filter(({ host, hasLeft }) => host.alive && !hasLeft);
    const held = members.flatMap(({ partitions }) => partitions).toSorted((left, right) => left - right);
    if (held.join() !== ends.map((_, index) => index).join())
      pending.push(`${group.group} must own each partition once, but owns ${held.join()}`);
    const problems = members.flatMap(({ problem, host }) =>
      problem === undefined ? [] : [`${host.name}: ${problem}`],
    );
    return [...pending, ...(pending.length > 0 ? problems : [])];
  }

  takeViolations(): string[] {
    const all = [this.history, this.group, ...this.#senders, ...this.#readers, ...this.#members, ...this.#stopped];
    return all.flatMap(({ violations }) => violations.splice(0));
  }

  end(): void {
    for (const host of this.hosts) if (host.alive) host.crash(true);
  }

  #addSender(): void {
    if (this.#senders.length >= SENDERS_MAX) return;
    this.#senders.push(new SimSender(this.#host('sender'), this.history));
  }

  #crashSender(): void {
    const sender = this.#pick(this.#senders);
    if (sender === undefined) return;
    this.#crash(sender);
    this.#senders = this.#senders.filter((other) => other !== sender);
  }

  #addMember(): void {
    if (this.#members.length >= MEMBERS_MAX) return;
    this.#members.push(new SimMember(this.#host('member'), this.group, this.#isEager));
  }

  #crashMember(): void {
    const member = this.#pick(this.#members);
    if (member === undefined) return;
    this.#crash(member);
    this.#members = this.#members.filter((other) => other !== member);
  }

  #leave(): void {
    this.#pick(this.#members)?.leave();
  }

  #restartReader(): void {
    for (const reader of this.#readers) this.#crash(reader);
    this.#readers = [new SimFetcher(this.#host('reader'), this.history)];
  }

  #crash(client: { readonly host: SimHost; readonly violations: string[] }): void {
    client.host.crash(this.env.sim.random.chance(60));
    this.#stopped.push(client);
  }

  #remove(member: SimMember): false {
    if (member.host.alive) member.host.crash(true);
    this.#stopped.push(member);
    return false;
  }

  #host(role: string): SimHost {
    const { sim, network } = this.env;
    return new SimHost(sim, network, `${this.history.topic}-${role}${this.#nextHostId++}`);
  }

  #pick<T>(all: readonly T[]): T | undefined {
    return all[this.env.sim.random.below(Math.max(1, all.length))];
  }
}
