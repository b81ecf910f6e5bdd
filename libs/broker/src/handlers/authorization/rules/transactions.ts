import { INTERNAL_TOPICS } from '@trunkline/broker-metadata';
import {
  AddOffsetsToTxn,
  AddPartitionsToTxn,
  DescribeTransactions,
  EndTxn,
  InitProducerId,
  ListTransactions,
  TxnOffsetCommit,
  WriteTxnMarkers,
  errorCode,
} from '@trunkline/kafka-protocol';
import { DENIED } from '../../../authorization/access.js';
import { type Rule, handleAllowed, mapResponse, requires, rule } from '../rule.js';

/** From this version on, AddPartitionsToTxn comes from a broker. */
const FROM_BROKERS_SINCE = 4;

/** The rules of the APIs of idempotent and transactional producers. */
export const TRANSACTION_RULES: readonly Rule[] = [
  requires(InitProducerId, ({ transactionalId }, access) => {
    if (transactionalId !== null) access.enforce('Write', 'TransactionalId', transactionalId);
    else if (!access.authorizer.mayWriteSomeTopic(access.principal, access.clientHost)) {
      access.enforce('IdempotentWrite', 'Cluster');
    }
  }),

  rule(AddPartitionsToTxn, (request, call) => {
    const { access } = call;
    if (call.apiVersion >= FROM_BROKERS_SINCE) {
      access.enforce('ClusterAction', 'Cluster');
      return call.handle(request);
    }
    access.enforce('Write', 'TransactionalId', request.v3AndBelowTransactionalId);
    const topics = request.v3AndBelowTopics;
    const errors = topics.map(({ name }) =>
      INTERNAL_TOPICS.has(name) ? DENIED.Topic : access.check('Write', 'Topic', name),
    );
    if (errors.every((error) => error === undefined)) return call.handle(request);
    const resultsByTopicV3AndBelow = topics.map(({ name, partitions }, at) => {
      const partitionErrorCode = errorCode(errors[at]?.code ?? 'OPERATION_NOT_ATTEMPTED');
      return { name, resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode })) };
    });
    return { throttleTimeMs: 0, resultsByTopicV3AndBelow };
  }),

  requires(AddOffsetsToTxn, ({ transactionalId, groupId }, access) => {
    access.enforce('Write', 'TransactionalId', transactionalId);
    access.enforce('Read', 'Group', groupId);
  }),

  requires(EndTxn, ({ transactionalId }, access) => access.enforce('Write', 'TransactionalId', transactionalId)),

  // An administrator aborts a hanging transaction with this API.
  requires(WriteTxnMarkers, (_request, access) => {
    if (!access.allows('Alter', 'Cluster')) access.enforce('ClusterAction', 'Cluster');
  }),

  rule(TxnOffsetCommit, (request, call) => {
    const { access } = call;
    access.enforce('Write', 'TransactionalId', request.transactionalId);
    access.enforce('Read', 'Group', request.groupId);
    return handleAllowed(request, call, 'topics', 'topics', ({ name }) => access.check('Read', 'Topic', name));
  }),

  rule(DescribeTransactions, async (request, call) => {
    const { access } = call;
    const response = await handleAllowed(request, call, 'transactionalIds', 'transactionStates', (id) =>
      access.check('Describe', 'TransactionalId', id),
    );
    const transactionStates = response.transactionStates.map((state) => ({
      ...state,
      topics: state.topics.filter(({ topic }) => access.allows('Describe', 'Topic', topic)),
    }));
    return { ...response, transactionStates };
  }),

  rule(ListTransactions, (request, call) =>
    mapResponse(call.handle(request), (response) => ({
      ...response,
      transactionStates: response.transactionStates.filter(({ transactionalId }) =>
        call.access.allows('Describe', 'TransactionalId', transactionalId),
      ),
    })),
  ),
];
