import type { DecisionContext } from '../group/decision-context.js';
import type { TopicCatalog } from '../group/group-environment.js';
import type { GroupTypeHost } from '../group/group-type.js';
import { type ConsumerGroupConfig, DEFAULT_CONSUMER_GROUP_CONFIG } from './consumer-group-config.js';
import type { ConsumerGroup } from './consumer-group.js';
import type { MemberMetadata } from './consumer-records.js';
import { GroupDraft } from './group-draft.js';
import type { MemberTimers } from './member-timers.js';
import { isOutdated, preferredAssignor, startEpoch, updateTarget } from './target-assignment.js';

export function consumerConfigOf(host: GroupTypeHost): ConsumerGroupConfig {
  return host.config.consumer ?? DEFAULT_CONSUMER_GROUP_CONFIG;
}

/** A classic member brings its own session timeout. All others have the group's. */
export function sessionTimeoutMsOf(host: GroupTypeHost, groupId: string, { classic }: MemberMetadata): number {
  return classic?.sessionTimeoutMs ?? Number(host.environment.groupConfig(groupId, 'consumer.session.timeout.ms'));
}

/** Writes a tombstone for each record of a group. The epoch is first, so an interrupted deletion leaves no group. */
export function recordDeletion(context: DecisionContext, group: ConsumerGroup): void {
  for (const record of group.records()) context.record({ ...record, value: null });
}

/** One decision about a consumer group. Changes go to the draft, and take effect only if `commit` is called. */
export class ConsumerDecision {
  readonly draft: GroupDraft;
  readonly config: ConsumerGroupConfig;
  readonly topics: TopicCatalog;

  constructor(
    readonly context: DecisionContext,
    readonly host: GroupTypeHost,
    stored: ConsumerGroup,
    readonly timers: MemberTimers,
  ) {
    this.draft = new GroupDraft(stored);
    this.config = consumerConfigOf(host);
    this.topics = host.environment.topics();
  }

  /** The group with the changes so far. */
  get group(): ConsumerGroup {
    return this.draft.group;
  }

  /** Starts a new epoch if one is needed, and computes its target assignment. */
  assign(hasSubscriptionChanged: boolean): void {
    const { draft, topics, config } = this;
    const hasAssignorChanged =
      draft.group !== draft.stored &&
      preferredAssignor(draft.group, config.assignors) !== preferredAssignor(draft.stored, config.assignors);
    if (hasSubscriptionChanged || hasAssignorChanged || isOutdated(draft.group, topics)) startEpoch(draft, topics);
    updateTarget(draft, topics, config.assignors, this.context.now.wallMs);
  }

  /**
   * Whether the broker has memory for the changes so far. Members may take over the partitions of one that has left
   * even at the limit, unless that more than doubles the group.
   */
  fitsMemory(): boolean {
    const { group, stored } = this.draft;
    const growth = group.bytes - stored.bytes;
    if (growth <= 0) return true;
    const isTakeover =
      growth <= stored.bytes && this.draft.records.every(({ kind }) => kind.startsWith('consumer-target'));
    return (
      isTakeover || this.host.environment.admits(group.groupId, growth, this.host.typeOf(group.groupId) === undefined)
    );
  }

  restartSession(memberId: string): void {
    const timeoutMs = sessionTimeoutMsOf(this.host, this.group.groupId, this.group.member(memberId)!);
    this.timers.set(memberId, 'session', this.context.now.monotonicMs + timeoutMs);
  }

  /** Gives a member its rebalance timeout for its next step. */
  expect(memberId: string, step: 'revoke' | 'join' | 'sync'): void {
    this.timers.set(memberId, step, this.context.now.monotonicMs + this.group.member(memberId)!.rebalanceTimeoutMs);
  }

  commit(): void {
    for (const record of this.draft.records) {
      if (record.kind === 'consumer-member' && this.group.member(record.key) === undefined) {
        this.timers.remove(record.key);
      }
      this.context.record(record);
    }
  }
}
