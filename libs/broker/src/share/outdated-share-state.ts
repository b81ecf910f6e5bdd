import type {
  SharePartitionKey,
  ShareStateInput,
  ShareStateOperation,
  ShareStateView,
} from '@trunkline/broker-coordinator';
import { ApiError } from '@trunkline/kernel';
import { CONFIG_RESOURCE_TYPES, logLossesOf } from '@trunkline/broker-metadata';
import { type OutdatedCommitDependencies, OutdatedCommits } from '../groups/outdated-commits.js';

type Read = Extract<ShareStateOperation, { readonly kind: 'read' | 'summarize' }>;
type Submit = (operation: ShareStateOperation, loss?: ShareStateInput['loss']) => Promise<ShareStateView>;

const UNKNOWN_END = BigInt(Number.MAX_SAFE_INTEGER);

export function isRead(operation: ShareStateOperation): operation is Read {
  return operation.kind === 'read' || operation.kind === 'summarize';
}

/** Reads the state of a share partition without the progress on records that its log has lost. */
export async function readSurvivingState(
  deps: OutdatedCommitDependencies,
  { topicId, partition }: SharePartitionKey,
  operation: Read,
  submit: Submit,
): Promise<ShareStateView> {
  const { configs, topics } = deps.metadata.image;
  const topic = topics.byId(topicId);
  const current = topic?.partitions[partition];
  if (topic === undefined || current === undefined) return await submit(operation);
  // A leader's read stores its epoch, after which the state no longer looks older than a loss that is unknown here.
  if (operation.kind !== 'summarize' && operation.leaderEpoch > current.leaderEpoch) throw unknownLoss(topic.name);
  const losses = logLossesOf(configs.of(CONFIG_RESOURCE_TYPES.topic, topic.name), partition);
  if (losses.length === 0) return await submit(operation);

  const summary = await submit({ kind: 'summarize' });
  const { stateEpoch, startOffset, age } = summary;
  if (age === undefined || startOffset < 0) return await submit(operation);
  const first = losses.find(({ leaderEpoch, timeMs }) => age.leaderEpoch <= leaderEpoch && age.resetMs <= timeMs);
  let loss: ShareStateInput['loss'];
  if (first !== undefined) {
    const outdated = new OutdatedCommits(deps);
    const end = { partitionIndex: partition, committedOffset: UNKNOWN_END, committedLeaderEpoch: -1, metadata: '' };
    outdated.check(topic.name, { leaderEpoch: age.leaderEpoch, committedMs: age.resetMs }, end);
    await outdated.complete();
    if (end.committedOffset === UNKNOWN_END) {
      // An offline partition must not hide the others of its group.
      if (operation.kind === 'summarize' && current.leader < 0) return { ...summary, leaderEpoch: age.leaderEpoch };
      throw unknownLoss(topic.name);
    }
    loss = { stateEpoch, leaderEpoch: first.leaderEpoch, endOffset: Number(end.committedOffset) };
  }
  const state = await submit(operation, loss);
  // The epoch tells the caller that these losses are accounted for.
  return { ...state, leaderEpoch: Math.max(state.leaderEpoch, losses.at(-1)!.leaderEpoch + 1) };
}

function unknownLoss(topic: string): ApiError {
  return new ApiError('COORDINATOR_LOAD_IN_PROGRESS', `it is not known yet whether ${topic} has lost records`);
}
