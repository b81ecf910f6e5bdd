import { ApiError, ZERO_UUID } from '@trunkline/kernel';
import { type DecodedJobCall, JOB_MOVE_STAGES } from '@trunkline/protocol';
import { QueueMover } from '../queue-moves/queue-mover.js';
import type { Partition } from '../replica/partition.js';
import type { CallResult, JobCall } from './job-call.js';

const movers = new WeakMap<Partition, QueueMover>();

/** Whether a call is about its topic's move, and so does not need a queue. */
export function isMoveCall({ stage, hold, release, take, finish }: DecodedJobCall): boolean {
  return (stage ?? hold ?? release ?? take ?? finish) !== null;
}

/** Runs a validated call for which {@link isMoveCall} is true. Never throws. */
export async function runMoveOperation({ body, components }: JobCall): Promise<CallResult> {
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
