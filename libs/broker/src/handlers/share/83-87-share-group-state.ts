import { NO_SHARE_STATE, type ShareStateView } from '@trunkline/broker-coordinator';
import type { ApiError } from '@trunkline/kernel';
import { type AnyHandler, handler } from '../../server/handler.js';
import type { Shares } from '../../share/shares.js';
import { STATE_RPCS, type WireState, operationOf } from '../../share/state-rpcs.js';
import { partitionError } from '../../core/partition-error.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly shares: Shares;
}

/**
 * InitializeShareGroupState (83), ReadShareGroupState (84), WriteShareGroupState (85), DeleteShareGroupState (86) and
 * ReadShareGroupStateSummary (87): the share coordinator's APIs, which other nodes call. Each partition has its own
 * result, and only a shard that is loaded here serves it.
 */
export const shareGroupStateHandlers: readonly AnyHandler<Dependencies>[] = (
  ['initialize', 'read', 'write', 'delete', 'summarize'] as const
).map(stateHandler);

function stateHandler(kind: keyof typeof STATE_RPCS): AnyHandler<Dependencies> {
  return handler({
    // All five have the fields of this one. The others are converted by `operationOf`, and written if the API has them.
    api: STATE_RPCS[kind] as typeof STATE_RPCS.delete,
    between: 'nodes',
    overlaps: true,
    elementHeapBytes: 256,
    async handle({ groupId, topics }, { shares }) {
      const results = topics.map(async ({ topicId, partitions }) => {
        const outcomes = partitions.map((wire) =>
          shares.coordinator
            .submit({ groupId, topicId, partition: wire.partition }, operationOf(kind, wire as WireState))
            .then(
              (state) => resultOf(wire.partition, state, undefined),
              (reason: unknown) => resultOf(wire.partition, NO_SHARE_STATE, partitionError(reason)),
            ),
        );
        return { topicId, partitions: await Promise.all(outcomes) };
      });
      return { results: await Promise.all(results) };
    },
    failed: ({ topics }, error) => ({
      results: topics.map(({ topicId, partitions }) => ({
        topicId,
        partitions: partitions.map(({ partition }) => resultOf(partition, NO_SHARE_STATE, error)),
      })),
    }),
  });
}

function resultOf(
  partition: number,
  state: ShareStateView,
  error: ApiError | undefined,
): ShareStateView & ReturnType<typeof errorFields> & { readonly partition: number } {
  return { ...state, partition, ...errorFields(error) };
}
