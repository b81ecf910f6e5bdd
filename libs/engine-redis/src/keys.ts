import { createHash } from 'node:crypto';

const NAME_LENGTH_MAX = 100;

/**
 * The names of the keys. What one script touches has one hash tag, so that a cluster has it on one node: a partition's keys
 * are together, its channel's other partitions may be elsewhere.
 *
 * ```
 * tl:{orders}:about                  hash    partitions, retention: what the channel was made with
 * tl:{orders}:members:billing        zset    members of a group, by the time at which they count as dead
 * tl:{orders.billing}:rate:<name>    list    when the newest places of a rate were taken
 * tl:{orders/3}:log                  stream  the messages; its consumer groups hold the groups' positions
 * tl:{orders/3}:end                  string  the offset of the next message
 * tl:{orders/3}:groups               set     the names of the stream's groups, which outlive the stream
 * tl:{orders/3}:due                  zset    delayed messages, by their time
 * tl:{orders/3}:ids                  zset    ids of messages that are sent once, by the time until which they count
 * tl:{orders/3}:lease:billing        hash    who reads it for the group, fencing number, what is known behind the position
 * tl:{orders/3}:sender:<id>          string  the last batch of a sender, for ten minutes
 * ```
 */
export class Keys {
  constructor(private readonly prefix: string) {}

  about(channel: string): string {
    return `${this.prefix}:{${channel}}:about`;
  }

  members(channel: string, group: string): string {
    return `${this.prefix}:{${channel}}:members:${group}`;
  }

  /** Names come out of messages: long ones are cut down to their hash. */
  rate(group: string, name: string): string {
    const short = name.length <= NAME_LENGTH_MAX ? name : createHash('sha256').update(name).digest('hex');
    return `${this.prefix}:{${group}}:rate:${short}`;
  }

  partition(channel: string, partition: number): PartitionKeys {
    const own = `${this.prefix}:{${channel}/${partition}}`;
    return { own, log: `${own}:log`, end: `${own}:end`, due: `${own}:due`, ids: `${own}:ids`, groups: `${own}:groups` };
  }
}

/** Who reads a partition for a group, and what is known behind the group's position. */
export function leaseKey({ own }: Pick<PartitionKeys, 'own'>, group: string): string {
  return `${own}:lease:${group}`;
}

/** The keys of a partition that all who use it need. */
export interface PartitionKeys {
  /** What they all begin with. */
  readonly own: string;
  /** Also the name under which it is told that there is something new. */
  readonly log: string;
  readonly end: string;
  readonly due: string;
  readonly ids: string;
  readonly groups: string;
}
