import { ZERO_UUID } from '@trunkline/kernel';
import {
  DeleteRecords,
  DescribeProducers,
  Fetch,
  ListOffsets,
  OffsetForLeaderEpoch,
  Produce,
} from '@trunkline/kafka-protocol';
import { isMetadataFetch } from '../../../quorum/wire/metadata-partition.js';
import { DENIED } from '../../../authorization/access.js';
import { type Rule, handleAllowed, rule } from '../rule.js';

const CONSUMER_REPLICA_ID = -1;

/** The rules of the APIs that read and write partitions. */
export const RECORD_RULES: readonly Rule[] = [
  rule(Produce, (request, call) => {
    const { access } = call;
    if (request.transactionalId !== null) access.enforce('Write', 'TransactionalId', request.transactionalId);
    return handleAllowed(request, call, 'topicData', 'responses', ({ name, topicId }) =>
      topicId === ZERO_UUID ? access.check('Write', 'Topic', name) : access.checkTopicId('Write', topicId),
    );
  }),

  // A session fetches partitions that its request does not name, so `Fetches` checks Read on each one that it reads.
  rule(Fetch, (request, call) => {
    const isReplica = request.replicaId >= 0 || request.replicaState.replicaId >= 0;
    if (isMetadataFetch(request)) call.access.enforce('ClusterAction', 'Cluster');
    else if (isReplica && call.access.check('ClusterAction', 'Cluster') !== undefined) {
      return { ...call.failed(request, DENIED.Topic), errorCode: 0 };
    }
    return call.handle(request);
  }),

  rule(ListOffsets, (request, call) => {
    // Another replica id would reveal the end of uncommitted records.
    const replicaId = call.access.allows('ClusterAction', 'Cluster') ? request.replicaId : CONSUMER_REPLICA_ID;
    return handleAllowed({ ...request, replicaId }, call, 'topics', 'topics', ({ name }) =>
      call.access.check('Describe', 'Topic', name),
    );
  }),

  rule(OffsetForLeaderEpoch, (request, call) => {
    if (call.access.allows('ClusterAction', 'Cluster')) return call.handle(request);
    return handleAllowed(request, call, 'topics', 'topics', ({ topic }) =>
      call.access.check('Describe', 'Topic', topic),
    );
  }),

  rule(DeleteRecords, (request, call) =>
    handleAllowed(request, call, 'topics', 'topics', ({ name }) => call.access.check('Delete', 'Topic', name)),
  ),

  rule(DescribeProducers, (request, call) =>
    handleAllowed(request, call, 'topics', 'topics', ({ name }) => call.access.check('Read', 'Topic', name)),
  ),
];
