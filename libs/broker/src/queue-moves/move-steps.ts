import { ApiError, type Offset, type Uuid, ZERO_UUID } from '@trunkline/kernel';
import type { TopicImage } from '@trunkline/metadata';
import { QUEUE_MOVE_STEPS, type QueueMove, type RequestOf } from '@trunkline/protocol';
import { workersGroupOf } from '../jobs/workers-group.js';
import { NO_EPOCH, type Partition } from '../replica/partition.js';
import { classifyRead } from '../share/share-log.js';
import type { MoveComponents } from './dependencies.js';

type Request = RequestOf<typeof QueueMove>;
export type Position = Request['positions'][number];

export interface StepResult {
  readonly isIdle: boolean;
  readonly positions: readonly Position[];
}

const BUSY: StepResult = { isIdle: false, positions: [] };
const READ_BYTES = 256 * 1024;

/** Runs one step of QueueMove on this node. Rejects with an ApiError if the node lacks the role for it. */
export async function runMoveStep(request: Request, components: MoveComponents): Promise<StepResult> {
  const { topicId, attemptId, positions } = request;
  const step = QUEUE_MOVE_STEPS[request.step];
  if (step === undefined) throw new ApiError('INVALID_REQUEST', `unknown step ${request.step} of a queue's move`);
  if (!positions.every(({ offset }) => Number.isSafeInteger(offset) && offset >= 0)) {
    throw new ApiError('INVALID_REQUEST', 'the offset of a position must be a non-negative integer');
  }
  if (step === 'progress') return await groupProgress(topicOf(topicId, components), components);
  if (step === 'drained') return await drainedEnds(topicOf(topicId, components), positions, components);
  if (positions.some(({ partition }, index) => partition !== index)) {
    throw new ApiError('INVALID_REQUEST', 'the positions must name every partition, in order');
  }
  const starts = positions.map(({ offset, leaderEpoch }) => ({ offset, leaderEpoch }));
  const { metadata, activeController, config } = components;
  await metadata.submit((controller) =>
    controller.moveQueue(topicId, step === 'take' ? { attemptId, starts } : undefined),
  );
  if (!config.cluster.isAlone) await activeController.waitForPropagation();
  return { isIdle: true, positions: [] };
}

function topicOf(topicId: Uuid, { metadata }: MoveComponents): TopicImage {
  const topic = metadata.image.topics.byId(topicId);
  if (topic === undefined) throw new ApiError('UNKNOWN_TOPIC_ID', `there is no topic with the id ${topicId}`);
  return topic;
}

/** The first offset of each partition that the workers may not have finished. */
async function groupProgress(topic: TopicImage, components: MoveComponents): Promise<StepResult> {
  const groupId = workersGroupOf(topic.name);
  const { groups, shares } = components;
  if (hasMembers(groupId, components)) return BUSY;
  const { machine } = groups.shardOf(groupId);
  if (topic.partitions.some((_, index) => machine.pendingOffsets.has(groupId, topic.name, index))) return BUSY;
  const leased = new Set(
    machine.shareGroups.initializedTopics(groupId).find(({ topicId }) => topicId === topic.id)?.partitions,
  );
  const offsetOf = async (partition: number): Promise<number> => {
    // A share group has committed offsets only until it has imported them, so they are its latest progress.
    const committed = machine.offset(groupId, topic.name, partition);
    if (committed !== undefined && [ZERO_UUID, topic.id].includes(committed.topicId)) return Number(committed.offset);
    if (!leased.has(partition)) return 0;
    return (await shares.state.sendWithRetries({ groupId, topicId: topic.id, partition }, { kind: 'summarize' }))
      .startOffset;
  };
  const offsets = await Promise.all(topic.partitions.map((_, partition) => offsetOf(partition)));
  if (hasMembers(groupId, components)) return BUSY;
  const positions = offsets.map((offset, partition) => ({
    partition,
    offset: Math.max(0, offset),
    leaderEpoch: NO_EPOCH,
  }));
  return { isIdle: true, positions };
}

function hasMembers(groupId: string, { groups }: MoveComponents): boolean {
  const { machine, now } = groups.shardOf(groupId);
  const type = machine.typeOf(groupId);
  if (type === undefined) return false;
  if (type === 'classic') return machine.describe(groupId, now)!.members.length > 0;
  return (type === 'share' ? machine.shareGroups : machine.consumerGroups).describe(groupId)!.members.length > 0;
}

async function drainedEnds(
  { name, id }: TopicImage,
  positions: readonly Position[],
  { replicas, scheduler }: MoveComponents,
): Promise<StepResult> {
  await replicas.whenOpen([{ name, topicId: id, indexes: positions.map(({ partition }) => partition) }]);
  const ends: Position[] = [];
  for (const { partition: index, offset } of positions) {
    const partition = replicas.mustFind(name, index);
    partition.mustLead();
    const { leaderEpoch, log } = partition;
    const end = log.endOffset;
    if (partition.lastStableOffset < end) return BUSY;
    if (await hasMessages(partition, offset, end, () => scheduler.run(() => {}))) return BUSY;
    partition.mustLead(leaderEpoch);
    ends.push({ partition: index, offset: end, leaderEpoch });
  }
  return { isIdle: true, positions: ends };
}

/** A group's position can be before the end although it has finished, because of markers and aborted records. */
async function hasMessages(
  partition: Partition,
  from: number,
  end: number,
  nextSlice: () => Promise<void>,
): Promise<boolean> {
  for (let at = Math.max(from, partition.log.startOffset); at < end;) {
    const { batches, nextOffset } = classifyRead(await partition.readCommitted(at as Offset, READ_BYTES, true), at);
    if (nextOffset <= at || batches.some(({ baseOffset }) => baseOffset < end)) return true;
    at = nextOffset;
    await nextSlice();
  }
  return false;
}
