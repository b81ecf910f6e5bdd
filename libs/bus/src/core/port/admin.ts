import type { InspectedChannel } from './inspection.js';
import type { PlannedResources } from './resources.js';
import type { ChannelSpec, PartitionRange, TimeRange } from './channels.js';
import type { GroupMove } from './positions.js';
import type { SubscriptionMode, SubscriptionOptions } from './subscriptions.js';

/** The operations that only tools need, such as the CLI and the console. A bus calls them only for dead letters. */
export interface EngineAdmin {
  /** Translates what a bus does into topics, groups and ACLs. It needs no connection. */
  readonly plan?: (
    uses: readonly ResourceUse[],
    options: { readonly brokerType: 'kafka' | 'trunkline' },
  ) => PlannedResources;
  /** Whether a plan for such brokers puts queues in their job store. Default: it does not. */
  readonly plansJobStore?: (options: { readonly brokerType: 'kafka' | 'trunkline' }) => boolean;
  /** Describes all channels and their groups, and changes nothing. Engines whose client has an admin API omit it. */
  readonly inspect?: () => Promise<readonly InspectedChannel[]>;
  /**
   * The channels whose messages are jobs, at a cost that suits periodic sampling. `withoutBacklog` marks a queue of the
   * job store in which no job is waiting or retrying.
   */
  readonly workChannels?: () => Promise<
    readonly { readonly channel: string; readonly withoutBacklog?: { readonly workers: number } }[]
  >;
  /**
   * The offsets that a `history` subscription from `sinceMs` until `untilMs` would read in each partition. Empty if the
   * channel does not exist; it is never created. The console needs it to read the newest messages first.
   */
  readonly offsetRanges?: (channel: string, times?: TimeRange) => Promise<readonly PartitionRange[]>;
  /**
   * The principals that the ACLs show to be subscribers of `group`, but do not allow to both read and write `channel`.
   * Empty if the ACLs cannot be read.
   */
  readonly deniedSubscribers?: (
    names: Readonly<Record<'group' | 'deadLetters' | 'channel', string>>,
  ) => Promise<readonly string[]>;
  /** Changes the positions of a group. Resolves with false, and changes nothing, if the group has members. */
  readonly moveGroup?: (move: GroupMove) => Promise<boolean>;
  /**
   * Moves a group that owns partitions to leases. Its unfinished messages are delivered, and its finished ones are not.
   * Rejects while the group has members. It may be called again after a failure.
   */
  readonly migrateToLeases?: (channels: readonly string[], group: string) => Promise<'migrated' | 'unchanged'>;
  /** The reverse of `migrateToLeases`. It also rejects if a finished message would be delivered again. */
  readonly migrateToPartitions?: (channels: readonly string[], group: string) => Promise<'migrated' | 'unchanged'>;
}

/** The part of a group's subscription that decides which rights it needs. */
export interface GroupSubscription extends Pick<
  SubscriptionOptions,
  'channels' | 'preferred' | 'order' | 'transactional'
> {
  readonly mode: Extract<SubscriptionMode, { readonly kind: 'group' }>;
}

/** One thing that a bus does with a channel or group. `by` names the handler or declaration that does it. */
export type ResourceUse = { readonly by: string } & (
  | {
      readonly kind: 'read' | 'write';
      readonly spec: ChannelSpec;
      /** A queue of the job store. */
      readonly isStored?: boolean;
      /** Another process creates the channel when it is first needed, so a plan has only the rights. */
      readonly isOnDemand?: boolean;
    }
  | { readonly kind: 'reply'; readonly channel: string } // It writes to a channel that another bus ensures, such as an inbox.
  | { readonly kind: 'join'; readonly subscription: GroupSubscription }
  | { readonly kind: 'count'; readonly group: string } // It counts the members or the lag.
  | { readonly kind: 'purge'; readonly group: string } // It purges the group's queue in the job store, or moves its positions.
  | { readonly kind: 'permits'; readonly group: string } // It uses `rates` or `permits`.
);
