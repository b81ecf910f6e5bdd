import { expect, it } from '@jest/globals';
import { ApiError } from '@trunkline/kernel';
import { errorCode } from '@trunkline/kafka-protocol';
import { produce } from './00-produce.js';

it('reports internal errors as KAFKA_STORAGE_ERROR, because an unknown error makes the Java client write duplicates', () => {
  const topicData = [{ name: 't', partitionData: [{ index: 3, records: null }] }];
  const request = { transactionalId: null, acks: -1, timeoutMs: 1, topicData };
  const response = produce.failed(request as never, new ApiError('UNKNOWN_SERVER_ERROR', 'a defect'), {} as never) as {
    responses: { partitionResponses: { index: number; errorCode: number }[] }[];
  };
  expect(response.responses[0]?.partitionResponses).toEqual([
    expect.objectContaining({ index: 3, errorCode: errorCode('KAFKA_STORAGE_ERROR') }),
  ]);
});
