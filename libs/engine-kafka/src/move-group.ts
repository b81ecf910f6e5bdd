import { type GroupMove, TrunklineError, movedPosition } from '@trunkline/bus/engine';
import { type Admin, type Cluster, KafkaError } from '@trunkline/kafka-client';
import { countMembers } from './group-stats.js';
import { decodeProgress, ownMetadata, withProgress } from './progress-codec.js';

const OPTIONS = { timeoutMs: 10_000 };

/** See `EngineAdmin.moveGroup`. The coordinator accepts the commit only while the group is empty. */
export async function moveGroup(cluster: Cluster, admin: Admin, move: GroupMove): Promise<boolean> {
  const { group: groupId, targets, skipsUnfinished } = move;
  // The group must be empty before its offsets are read, or a member's last commit could be missed.
  if ((await countMembers(cluster, admin, groupId)) > 0) return false;
  const partitions = targets.map(({ channel: topic, partition }) => ({ topic, partition }));
  const committed = (await admin.groups.listOffsets([{ groupId, partitions }], OPTIONS)).value(groupId);
  const offsets = targets.flatMap(({ channel: topic, partition, offset: target }) => {
    const found = committed.value({ topic, partition });
    if (found === undefined) {
      move.onNoPosition?.({ channel: topic, partition, offset: target });
      return skipsUnfinished ? [{ topic, partition, offset: target, metadata: '' }] : [];
    }
    const stored = { position: found.offset, progress: decodeProgress(found.offset, ownMetadata(found)) };
    const { position, progress } = movedPosition(stored, target, skipsUnfinished);
    // Keeping the leader epoch lets a reader detect that the log has lost records since the commit. The messages that
    // replaced them are unfinished.
    const leaderEpoch = skipsUnfinished ? -1 : (found.leaderEpoch ?? -1);
    return [
      { topic, partition, offset: position, leaderEpoch, metadata: withProgress('', position, progress, leaderEpoch) },
    ];
  });
  try {
    if (offsets.length > 0) (await admin.groups.alterOffsets(groupId, offsets, OPTIONS)).check();
    return true;
  } catch (reason) {
    if (!(reason instanceof KafkaError)) throw reason;
    if (reason.is('UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP', 'REBALANCE_IN_PROGRESS')) return false;
    if (!reason.is('GROUP_AUTHORIZATION_FAILED', 'TOPIC_AUTHORIZATION_FAILED')) throw reason;
    const detail = `${groupId}: this login may not move the group; grant Read on the group and on its topic`;
    throw new TrunklineError('ENGINE_REFUSED', detail, { cause: reason });
  }
}
