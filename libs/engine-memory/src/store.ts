import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ChannelSpec, OutgoingMessage } from '@trunkline/bus';
import { PublishFailed, RecentPlaces, TrunklineError, hashOf } from '@trunkline/bus';
import { MemoryGroup } from './group.js';
import { MemoryPartition, type PartitionLimits } from './partition.js';

/** How a store keeps its messages. */
export interface StoreOptions {
  /** Partitions of a channel that does not say. Default 4. */
  readonly partitions?: number;
  /** Messages that a partition keeps. Default 100,000. */
  readonly messagesMax?: number;
  /** Bytes of keys and values that a partition keeps. Default 64 MiB. */
  readonly bytesMax?: number;
}

/** A bus that starts is heard of more often than that. */
const CALM_TURNS = 10;
const CHANNELS_MAX = 10_000;
/** Ids of messages that are sent once; beyond that the oldest are forgotten. */
const IDS_MAX = 100_000;

/** Channels and groups, in Maps. Gone with the process. */
export class MemoryStore {
  /** Of rates that all engines of this store keep together. */
  readonly places = new RecentPlaces();
  /** Rises when an engine starts, makes channels or subscribes. */
  changes = 0;
  readonly #channels = new Map<string, readonly MemoryPartition[]>();
  readonly #groups = new Map<string, MemoryGroup>();
  readonly #partitions: number;
  readonly #limits: PartitionLimits;
  /** Ids that were sent, and until when they count, ms since 1970. */
  readonly #ids = new Map<string, number>();
  #spread = 0;

  constructor({ partitions = 4, messagesMax = 100_000, bytesMax = 67_108_864 }: StoreOptions = {}) {
    this.#partitions = partitions;
    this.#limits = { messagesMax, bytesMax };
  }

  /** Makes a channel when it is missing. */
  ensure({ channel, partitions = this.#partitions, isWork = false }: ChannelSpec): void {
    if (!this.#channels.has(channel)) this.#make(channel, partitions);
    if (!isWork) return;
    for (const partition of this.partitionsOf(channel)) partition.doneBefore ??= () => this.#doneBefore(partition);
  }

  #make(channel: string, partitions: number): void {
    if (!/^[a-zA-Z0-9._-]{1,249}$/.test(channel)) {
      throw new TrunklineError('ENGINE_REFUSED', `channel "${channel}": a name is 1 to 249 of a-z A-Z 0-9 . _ -`);
    }
    if (this.#channels.size >= CHANNELS_MAX)
      throw new TrunklineError('ENGINE_REFUSED', `${CHANNELS_MAX} channels exist`);
    const made = Array.from({ length: partitions }, (_, index) => new MemoryPartition(channel, index, this.#limits));
    this.#channels.set(channel, made);
  }

  /** A channel's partitions. Throws `ENGINE_REFUSED` when there is no such channel. */
  partitionsOf(channel: string): readonly MemoryPartition[] {
    const partitions = this.#channels.get(channel);
    if (partitions === undefined) {
      throw new TrunklineError('ENGINE_REFUSED', `channel ${channel} does not exist; ensure it first`);
    }
    return partitions;
  }

  /** Appends in order. Throws `PublishFailed` that names those which were refused; the others are in. */
  append(messages: readonly OutgoingMessage[], messageBytesMax: number, timestampMs: number): void {
    const failed = new Map<number, TrunklineError>();
    for (const [index, message] of messages.entries()) {
      const partition = this.#target(message, messageBytesMax);
      if (partition instanceof TrunklineError) failed.set(index, partition);
      else if (this.#isFirst(message, timestampMs)) partition.append(message, timestampMs);
    }
    if (failed.size > 0) throw new PublishFailed(failed);
  }

  group(name: string): MemoryGroup {
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = new MemoryGroup(this);
      this.#groups.set(name, group);
    }
    return group;
  }

  /** Resolves when nobody has been starting for some turns of the event loop. */
  async calm(): Promise<void> {
    for (let [calm, seen] = [0, this.changes]; calm < CALM_TURNS; calm++) {
      await nextTurn();
      if (this.changes !== seen) [calm, seen] = [0, this.changes];
    }
  }

  /** The offset before which every group that reads a partition has acknowledged all; 0 where there is none. */
  #doneBefore(partition: MemoryPartition): number {
    const groups = [...this.#groups.values()].filter((group) => group.knows(partition));
    return groups.length === 0 ? 0 : Math.min(...groups.map((group) => group.committed(partition)));
  }

  #isFirst({ dedupe }: OutgoingMessage, nowMs: number): boolean {
    if (dedupe === undefined) return true;
    if ((this.#ids.get(dedupe.id) ?? 0) > nowMs) return false;
    this.#ids.delete(dedupe.id);
    this.#ids.set(dedupe.id, nowMs + dedupe.windowMs);
    const [oldest] = this.#ids.keys();
    if (this.#ids.size > IDS_MAX && oldest !== undefined) this.#ids.delete(oldest);
    return true;
  }

  #target(message: OutgoingMessage, messageBytesMax: number): MemoryPartition | TrunklineError {
    const { channel, key, value } = message;
    const bytes = value?.byteLength ?? 0;
    if (bytes > messageBytesMax && message.isCopy !== true) {
      return new TrunklineError(
        'MESSAGE_TOO_LARGE',
        `${channel}: ${bytes} bytes, over messageBytesMax ${messageBytesMax}`,
      );
    }
    const partitions = this.#channels.get(channel);
    if (partitions === undefined) return new TrunklineError('ENGINE_REFUSED', `channel ${channel} does not exist`);
    const index = message.partition ?? (key === undefined ? this.#spread++ : hashOf(key)) % partitions.length;
    const partition = partitions[index];
    if (partition === undefined) {
      return new TrunklineError('ENGINE_REFUSED', `channel ${channel} has no partition ${index}`);
    }
    if (partition.makeRoomFor(message)) return partition;
    const advice = 'let workers do some, or raise messagesMax or bytesMax of the store';
    return new TrunklineError(
      'OVERLOADED',
      `${channel}: ${partition.count} jobs wait in partition ${index}; ${advice}`,
    );
  }
}
