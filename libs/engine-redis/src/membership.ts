import { randomUUID } from 'node:crypto';
import { GrowingPause, hashOf } from '@trunkline/bus';
import { type Timer, asError } from '@trunkline/kernel';
import type { ChannelAbout } from './channels.js';
import { RENEWALS_PER_LEASE, type Taken, leaseOf, take } from './lease.js';
import type { RedisParts } from './parts.js';
import { JOIN, MEMBERS } from './scripts.js';
import { shareOf } from './share.js';

export interface MembershipOptions {
  readonly group: string;
  readonly from: 'earliest' | 'latest';
  readonly channels: ReadonlyMap<string, ChannelAbout>;
}

/** What the owner of a membership does with partitions. */
export interface PartitionHolder {
  /** Those of a channel that it has, those it is giving back included. The last are the first to go. */
  held(channel: string): readonly number[];
  /** A partition is its own from now on. */
  taken(channel: string, partition: number, taken: Taken): Promise<void>;
  /** Others are to have it: lets what runs finish, then gives it back. */
  give(channel: string, partition: number): Promise<void>;
  /** It is time to renew the leases. */
  renew(): void;
}

/**
 * A member of a group. Nobody assigns partitions: each member knows how many live, so how many partitions are its share;
 * who has more gives some back once their handlers are through, who has less takes what is free. A change of members is
 * told to all at once; a member that died is missed within the time of a lease.
 */
export class Membership {
  readonly member = randomUUID();
  readonly #balancing = new Map<string, Promise<void>>();
  readonly #wanted = new Set<string>();
  #unlisten: (() => void)[] = [];
  #timer: Timer | undefined;
  #isStopped = false;
  #trouble: string | undefined;

  constructor(
    private readonly parts: RedisParts,
    private readonly options: MembershipOptions,
    private readonly holder: PartitionHolder,
  ) {}

  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** Resolves when the group is known in every partition, and this member has what is free of its share. */
  async begin(): Promise<void> {
    const { group, from, channels } = this.options;
    const { keys, reads, wakes } = this.parts;
    const joining = [...channels].flatMap(([channel, { partitions }]) =>
      Array.from({ length: partitions }, async (_, partition) => {
        const { log, end, groups } = keys.partition(channel, partition);
        await reads.run(JOIN, [log, end, groups], [group, from]);
      }),
    );
    await Promise.all(joining);
    for (const channel of channels.keys()) {
      this.#unlisten.push(await wakes.listen(keys.members(channel, group), () => void this.#balance(channel)));
    }
    this.#beat();
    await Promise.all([...channels.keys()].map((channel) => this.#balance(channel)));
  }

  /** No partition is taken any more once it resolves; those that it has are kept, and renewed. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const unlisten of this.#unlisten) unlisten();
    this.#unlisten = [];
    await Promise.all(this.#balancing.values());
  }

  /** Tells the others that it has left. Its partitions were given back before. */
  async leave(): Promise<void> {
    this.#timer?.cancel();
    // Who cannot say it is missed in time.
    await Promise.all([...this.options.channels.keys()].map((channel) => this.#say(channel, 0).catch(() => {})));
  }

  #beat(): void {
    this.#timer = this.parts.settings.clock.after(this.parts.settings.leaseMs / RENEWALS_PER_LEASE, () => {
      this.holder.renew();
      for (const channel of this.options.channels.keys()) void this.#balance(channel);
      this.#beat();
    });
  }

  async #say(channel: string, leaseMs: number): Promise<readonly string[]> {
    const { keys, reads } = this.parts;
    const answer = await reads.run(MEMBERS, [keys.members(channel, this.options.group)], [this.member, leaseMs]);
    return answer as readonly string[];
  }

  /** One at a time for each channel; what is asked for meanwhile is done afterwards. Never rejects. */
  #balance(channel: string): Promise<void> {
    this.#wanted.add(channel);
    const running = this.#balancing.get(channel);
    if (running !== undefined) return running;
    const balancing = this.#balanceAll(channel);
    this.#balancing.set(channel, balancing);
    return balancing;
  }

  async #balanceAll(channel: string): Promise<void> {
    const pause = new GrowingPause(this.parts.settings.clock);
    while (this.#wanted.delete(channel) && !this.#isStopped) {
      try {
        await this.#balanceOnce(channel);
        this.#trouble = undefined;
      } catch (reason) {
        this.#trouble = asError(reason).message;
        this.#wanted.add(channel);
        await pause.pause();
      }
    }
    this.#balancing.delete(channel);
  }

  async #balanceOnce(channel: string): Promise<void> {
    const { partitions } = this.options.channels.get(channel)!;
    const members = (await this.#say(channel, leaseOf(this.parts.settings.leaseMs))).toSorted();
    const place = members.indexOf(this.member);
    const share = shareOf(place, members.length, partitions, hashOf(Buffer.from(channel)));
    const held = this.holder.held(channel);
    // Not awaited: handlers may take their time, and the member has to be heard of meanwhile.
    for (const partition of held.slice(share)) void this.holder.give(channel, partition);
    // Each begins elsewhere, so that they do not all ask for the same.
    const first = Math.floor((place * partitions) / members.length);
    const candidates = Array.from({ length: partitions }, (_, at) => (first + at) % partitions);
    await this.#takeFree(channel, candidates, share);
  }

  async #takeFree(channel: string, candidates: readonly number[], share: number): Promise<void> {
    const { keys } = this.parts;
    const { group } = this.options;
    const holder = { group, member: this.member, members: keys.members(channel, group) };
    for (const partition of candidates) {
      const held = this.holder.held(channel);
      if (held.length >= share || this.#isStopped) return;
      if (held.includes(partition)) continue;
      const taken = await take(this.parts, keys.partition(channel, partition), holder);
      if (taken !== undefined) await this.holder.taken(channel, partition, taken);
    }
  }
}
