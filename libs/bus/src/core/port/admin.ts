import type { Inspector, InspectorOptions } from './inspection.js';
import type { PlannedResources } from './resources.js';
import type { ChannelSpec, PartitionRange, TimeRange } from './channels.js';
import type { Delivery } from './messages.js';
import type { GroupMove } from './positions.js';
import type { SubscriptionMode, SubscriptionOptions } from './subscriptions.js';

/** The operations that only tools need, such as the CLI and the console. A bus calls them only for dead letters. */
export interface EngineAdmin {
  /** Lists the topics, groups and ACLs that a bus needs for the given uses. It works without a connection. */
  readonly plan?: (
    uses: readonly ResourceUse[],
    options: { readonly brokerType: 'kafka' | 'trunkline' },
  ) => PlannedResources;
  /** Whether `plan` assumes that brokers of this type keep queues in their job store. Default: false. */
  readonly plansJobStore?: (options: { readonly brokerType: 'kafka' | 'trunkline' }) => boolean;
  /** Creates a reader of the server's channels, groups and messages. The engine must be running. */
  readonly inspector: (options: InspectorOptions) => Inspector;
  /**
   * Lists the channels whose messages are jobs. The call must be cheap enough to repeat periodically. `withoutBacklog`
   * is set, with the number of workers, for a queue of the job store in which no job is waiting or retrying.
   */
  readonly workChannels?: () => Promise<
    readonly { readonly channel: string; readonly withoutBacklog?: { readonly workers: number } }[]
  >;
  /**
   * The offsets that a `history` subscription from `sinceMs` until `untilMs` would read in each partition. Empty if the
   * channel does not exist; it is never created. The console needs it to read the newest messages first.
   */
  readonly offsetRanges: (channel: string, times?: TimeRange) => Promise<readonly PartitionRange[]>;
  /**
   * The latest time that a deleted event of these partitions may have had, or Infinity if that is unknown. Undefined if
   * the channel is a queue or is compacted. `ranges` are those of `offsetRanges`, and `retentionMs` is that of the topic's
   * contract, for a server that hides its own. Without it, `history` and `moveTo` accept any time.
   */
  readonly deletedUntilMs?: (
    channel: string,
    ranges: readonly PartitionRange[],
    retentionMs?: number,
  ) => Promise<number | undefined>;
  /**
   * Reads up to `count` small messages of partition 0 from `offset` on, at a fraction of the cost of a `history`
   * subscription. It leaves out none, but may stop before the latest ones.
   */
  readonly peek?: (channel: string, offset: number, count: number) => Promise<readonly Delivery[]>;
  /**
   * Deletes the messages of a partition before `offset`, which is at most its end. The bus frees the space of resolved
   * dead letters with it. Rejects with `ENGINE_REFUSED` if the server or its ACLs forbid that.
   */
  readonly deleteBefore: (channel: string, partition: number, offset: number) => Promise<void>;
  /**
   * Finds the subscribers that could not receive redriven events: the principals whose ACLs let them subscribe as
   * `group`, but not both read and write `channel`, which carries the redrives. Empty if the ACLs cannot be read.
   */
  readonly deniedSubscribers?: (
    names: Readonly<Record<'group' | 'deadLetters' | 'channel', string>>,
  ) => Promise<readonly string[]>;
  /** Changes the positions of a group. Resolves with false, and changes nothing, if the group has members. */
  readonly moveGroup: (move: GroupMove) => Promise<boolean>;
  /**
   * Converts a share group into one whose members own partitions. Rejects while the group has members, or if a finished
   * message would be delivered again. It may be called again after a failure.
   */
  readonly migrateToPartitions?: (channels: readonly string[], group: string) => Promise<'migrated' | 'unchanged'>;
}

/** The options of a group's subscription that determine which ACLs it needs. */
export interface GroupSubscription extends Pick<
  SubscriptionOptions,
  'channels' | 'preferred' | 'order' | 'transactional'
> {
  readonly mode: Extract<SubscriptionMode, { readonly kind: 'group' }>;
}

/**
 * One way in which a bus uses a channel or group, as input for {@link EngineAdmin.plan}. `by` names the handler or
 * declaration that needs the access.
 */
export type ResourceUse = { readonly by: string } & (
  | {
      readonly kind: 'read' | 'write';
      readonly spec: ChannelSpec;
      /** Whether the channel is a queue of the job store. */
      readonly isStored?: boolean;
      /** Another process creates the channel when it is first needed, so a plan lists the ACLs for it, but no topic. */
      readonly isOnDemand?: boolean;
    }
  // The bus writes to a channel that another bus creates, such as a caller's reply inbox.
  | { readonly kind: 'reply'; readonly channel: string }
  | { readonly kind: 'delete'; readonly channel: string } // The bus uses `deleteBefore`.
  | { readonly kind: 'companions'; readonly queue: string } // The bus looks for the channels `<queue>.*`.
  | { readonly kind: 'join'; readonly subscription: GroupSubscription }
  | { readonly kind: 'count'; readonly group: string } // The bus reads the group's member count or lag.
  // The bus purges the group's queue in the job store, or moves the group's positions.
  | { readonly kind: 'purge'; readonly group: string }
  // The bus uses the capability `rates` or `permits` for the group.
  | { readonly kind: 'permits'; readonly group: string }
);
