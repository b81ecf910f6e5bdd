import { type RequestOf, api } from '../api.js';
import { array, bytes, float64, int16, int32, int64, nullable, string, struct, tagged } from '../schema.js';

const request = struct({
  topic: string,
  partition: int32,
  /** How long the ids of the appended records are remembered. */
  windowMs: int64,
  timeoutMs: int32,
  records: array(
    struct({
      /** 1 to 64 characters. */
      id: string,
      timestampMs: int64,
      key: nullable(bytes),
      value: nullable(bytes),
      headers: array(struct({ key: string, value: nullable(bytes) })),
    }),
  ),
});

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  appendedCount: int32,
  /** Only for a queue of the job store: the offset of each record, or -1 for a duplicate. */
  offsets: tagged(0, array(float64)),
});

/** DedupeProduce (30012): appends the records whose ids the partition does not remember, with acks=all. */
export const DedupeProduce = api({
  key: 30012,
  name: 'DedupeProduce',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
export type DedupeProduceRequest = RequestOf<typeof DedupeProduce>;
