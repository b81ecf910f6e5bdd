import { ApiError, ZERO_UUID } from '@trunkline/kernel';
import { type DecodedJobCall, JOB_MOVE_STAGES } from '@trunkline/kafka-protocol';
import { QueueMover } from './queue-mover.js';
import type { Partition } from '../replica/partition.js';
import type { MoveComponents } from './dependencies.js';

const movers = new WeakMap<Partition, QueueMover>();

/** Runs a validated call about a topic's move. Never throws. */
export async function runMoveOperation(
  body: DecodedJobCall,
  components: MoveComponents,
): Promise<{ readonly value: number }> {
  const { topic, hold, release, take, finish } = body;
  const { replicas, clock, config } = components;
  if (replicas.unopenedCount > 0) await replicas.whenOpen([{ name: topic, topicId: ZERO_UUID, indexes: [0] }]);
  const partition = replicas.mustFind(topic, 0);
  partition.mustLead();
  if (partition.replication?.isFollowed(clock.monotonicMs(), config.integer('broker.session.timeout.ms')) === false) {
    throw new ApiError(
      'NOT_LEADER_OR_FOLLOWER',
      `no follower is fetching ${partition.name}, so its leader may have changed`,
    );
  }
  let mover = movers.get(partition);
  if (mover?.leaderEpoch !== partition.leaderEpoch)
    movers.set(partition, (mover = new QueueMover(partition, components)));
  if (hold !== null) return { value: Number(mover.hold(hold.holder, hold.ms)) };
  if (take !== null) return { value: Number(await mover.take(take.holder, take.attemptId)) };
  if (release !== null) mover.release(release.holder);
  if (finish !== null) await mover.finish();
  return { value: JOB_MOVE_STAGES.indexOf(mover.stage) };
}
