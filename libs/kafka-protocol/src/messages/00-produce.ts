import { type RequestOf, type ResponseOf, api } from '../api.js';
import {
  array,
  bool,
  ignorable,
  int16,
  int32,
  int64,
  nullable,
  records,
  since,
  string,
  struct,
  tagged,
  until,
  uuid,
  withDefault,
} from '../schema.js';
import { JOBS_ADDED_TAG, hotProduceRequest, hotProduceResponse } from './00-produce-hot.js';
import { hotBrokerRequest, hotBrokerResponse } from './00-produce-broker-hot.js';

/**
 * Produce (0): appends record batches to partitions.
 *
 * v3 transactional id; the oldest supported version, although 0 to 2 are advertised.
 * v5 returns the log start offset.
 * v7 allows zstd.
 * v8 reports which records of a batch were rejected.
 * v9 is flexible.
 * v10 returns the new leader and its endpoint (KIP-951).
 * v12 adds partitions to a transaction implicitly (KIP-890).
 * v13 names topics by id (KIP-516).
 */

const request = struct({
  transactionalId: withDefault(nullable(string), null),
  acks: int16,
  timeoutMs: int32,
  topicData: array(
    struct({
      name: ignorable(until(12, string)),
      topicId: ignorable(since(13, uuid)),
      partitionData: array(
        struct({
          index: int32,
          records: nullable(records),
        }),
      ),
    }),
  ),
});

const response = struct({
  responses: array(
    struct({
      name: ignorable(until(12, string)),
      topicId: ignorable(since(13, uuid)),
      partitionResponses: array(
        struct({
          index: int32,
          errorCode: int16,
          baseOffset: int64,
          logAppendTimeMs: withDefault(int64, -1n),
          logStartOffset: ignorable(since(5, int64, -1n)),
          recordErrors: ignorable(
            since(
              8,
              array(
                struct({
                  batchIndex: int32,
                  batchIndexErrorMessage: withDefault(nullable(string), null),
                }),
              ),
            ),
          ),
          errorMessage: ignorable(since(8, nullable(string), null)),
          currentLeader: tagged(
            0,
            since(
              10,
              struct({
                leaderId: withDefault(int32, -1),
                leaderEpoch: withDefault(int32, -1),
              }),
            ),
          ),
          /** An extension for Trunkline's client: the job store has indexed the batch, and has discarded no record. */
          areJobsAdded: ignorable(tagged(JOBS_ADDED_TAG, since(9, bool), false)),
        }),
      ),
    }),
  ),
  throttleTimeMs: withDefault(int32, 0),
  nodeEndpoints: tagged(
    0,
    since(
      10,
      array(
        struct({
          nodeId: int32,
          host: string,
          port: int32,
          rack: withDefault(nullable(string), null),
        }),
      ),
    ),
  ),
});

/** Produce (0): appends record batches to partitions. */
export const Produce = api({
  key: 0,
  name: 'Produce',
  versions: [3, 13],
  flexibleFrom: 9,
  request,
  response,
  hotRequest: { from: 9, write: hotProduceRequest, read: hotBrokerRequest },
  hotResponse: { from: 9, read: hotProduceResponse, write: hotBrokerResponse },
});
export type ProduceRequest = RequestOf<typeof Produce>;
export type ProduceResponse = ResponseOf<typeof Produce>;
