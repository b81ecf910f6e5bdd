import { api } from '../api.js';
import { array, bytes, float64, int8, int16, int32, nullable, string, struct, uuid, withDefault } from '../schema.js';

const log = struct({
  topic: string,
  topicId: uuid,
  partition: int32,
  startOffset: float64,
  endOffset: float64,
  sizeBytes: float64,
  segmentBytes: float64,
  leaderEpoch: withDefault(int32, 0),
});

/** A single broker is cut in one request. A cluster's nodes each get the three others, one step at a time. */
export const BACKUP_CUT_STEPS = { single: 0, open: 1, hold: 2, release: 3 } as const;

/**
 * BackupCut (30040): returns the metadata and the range of every log that the node leads, all as of one instant. The
 * steps `single` and `open` continue the given session, or open one if that is unknown. `open` and `hold` return only
 * the session id and the brokers.
 */
export const BackupCut = api({
  key: 30040,
  name: 'BackupCut',
  versions: [1, 1],
  flexibleFrom: 0,
  request: struct({ backupSessionId: uuid, step: int8 }),
  response: struct({
    errorCode: int16,
    errorMessage: nullable(string),
    backupSessionId: uuid,
    clusterId: string,
    nodeId: int32,
    timestampMs: float64,
    metadataEndOffset: float64,
    metadata: bytes,
    logs: array(log),
    /** The brokers that are not fenced. */
    brokerIds: array(int32),
  }),
});

/** BackupRead (30041): returns the batches of a log from the one that contains `fromOffset`; at least one. */
export const BackupRead = api({
  key: 30041,
  name: 'BackupRead',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({
    backupSessionId: uuid,
    topicId: uuid,
    partition: int32,
    fromOffset: float64,
    untilOffset: float64,
    maxBytes: int32,
  }),
  response: struct({ errorCode: int16, errorMessage: nullable(string), batches: bytes }),
});
