import type { Reply } from '../state-machine.js';
import type { StoredEntry, StoredGroups } from './stored-groups.js';
import type { LiveGroup } from './live-group.js';
import { restartSession } from './rebalance.js';
import type { CommitAnswer, CommitRequest, CommittedOffset, GroupError } from './requests.js';
import type { DecisionContext } from './decision-context.js';

/** The maximum number of open transactions with an offset for one partition of a group. */
const TRANSACTIONS_PER_PARTITION_MAX = 1_000;

/**
 * Handles OffsetCommit and TxnOffsetCommit. Members of the current generation may commit; while the group is empty, any
 * client may. A transactional producer that names no member may always commit.
 *
 * `group` is undefined if the group has never had a member. The commit then creates an offsets-only group. `verdict`
 * is the result of the member check for a group of another type, and replaces the classic rules.
 */
export function decideCommit(
  context: DecisionContext,
  group: LiveGroup | undefined,
  request: CommitRequest,
  reply: Reply<CommitAnswer>,
  verdict?: GroupError,
): void {
  const error = verdict ?? validateCommit(context.stored, group, request);
  if (error !== 'NONE') {
    context.respond(reply, { error, offsets: [] });
    return;
  }
  const member = group?.members.get(request.memberId);
  if (member !== undefined && request.transaction === undefined) restartSession(context, member);
  writeOffsets(context, request, reply);
}

function writeOffsets(context: DecisionContext, request: CommitRequest, reply: Reply<CommitAnswer>): void {
  const { groupId, transaction } = request;
  const { pending } = context.stored;
  const entry = context.stored.get(groupId);
  let capacity = context.config.offsetsPerGroupMax - (entry?.offsetCount ?? 0) - pending.countOf(groupId);
  const errors = request.offsets.map((committed): GroupError => {
    if (committed.metadata.length > context.config.offsetMetadataLengthMax) return 'OFFSET_METADATA_TOO_LARGE';
    const transactions = pending.transactionsOn(groupId, committed.topic, committed.partition);
    if (transaction !== undefined && transactions >= TRANSACTIONS_PER_PARTITION_MAX)
      return 'INVALID_COMMIT_OFFSET_SIZE';
    if (transactions === 0 && !isKnown(entry, committed)) {
      if (capacity <= 0) return 'INVALID_COMMIT_OFFSET_SIZE';
      capacity -= 1;
    }
    record(context, request, committed);
    return 'NONE';
  });
  context.respond(reply, { error: 'NONE', offsets: errors });
}

function validateCommit(stored: StoredGroups, group: LiveGroup | undefined, request: CommitRequest): GroupError {
  const { generation, memberId, instanceId } = request;
  if (group === undefined) {
    // An offsets-only group is an empty group, so a client that claims a generation is not a member of it.
    if (generation < 0) return 'NONE';
    return stored.get(request.groupId) === undefined ? request.unknownGroup : 'UNKNOWN_MEMBER_ID';
  }
  if (generation < 0 && group.phase === 'Empty') return 'NONE';
  if (generation < 0 && memberId === '' && instanceId === null) {
    return request.transaction === undefined ? 'UNKNOWN_MEMBER_ID' : 'NONE';
  }
  const error = group.check(memberId, instanceId);
  if (error !== 'NONE') return error;
  if (generation !== group.generationOf(memberId)) return 'ILLEGAL_GENERATION';
  return group.phase === 'CompletingRebalance' && request.transaction === undefined ? 'REBALANCE_IN_PROGRESS' : 'NONE';
}

function isKnown(entry: StoredEntry | undefined, { topic, partition }: CommittedOffset): boolean {
  return entry?.offsets.get(topic)?.has(partition) ?? false;
}

function record(context: DecisionContext, request: CommitRequest, committed: CommittedOffset): void {
  const { topic, topicId, partition, offset, leaderEpoch, metadata } = committed;
  const committedMs = context.now.wallMs;
  const expiresMs = request.retentionMs < 0 ? -1 : committedMs + request.retentionMs;
  const value = { offset, leaderEpoch, metadata, committedMs, expiresMs, topicId };
  const offsetRecord = { kind: 'offset', groupId: request.groupId, topic, partition, value } as const;
  context.record(request.transaction ? { ...offsetRecord, producer: request.transaction.producer } : offsetRecord);
}
