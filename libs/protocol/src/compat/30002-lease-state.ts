import { api } from '../api.js';
import {
  array,
  bytes,
  int8,
  int16,
  int32,
  int64,
  nullable,
  string,
  struct,
  tagged,
  uuid,
  withDefault,
} from '../schema.js';

const request = struct({
  groupId: string,
  topicId: uuid,
  partition: int32,
  /** 0 opens the journal for writing, 1 appends to it, 2 replaces the state, and 3 reads from `sequence` on. */
  operation: int8,
  stateEpoch: withDefault(int32, -1),
  leaderEpoch: withDefault(int32, -1),
  sequence: withDefault(int64, -1n),
  writer: withDefault(int64, -1n),
  keepFrom: withDefault(int64, -1n),
  startOffset: withDefault(int64, -1n),
  finishedCount: withDefault(int64, 0n),
  entry: withDefault(bytes, new Uint8Array(0)),
});

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  stateEpoch: int32,
  startOffset: int64,
  writer: int64,
  firstSequence: int64,
  entries: array(bytes),
  /** How much of its memory limit the coordinator's state takes. */
  memoryPercent: tagged(0, int32),
  /** When the journal is opened: the epoch of the last leader that has changed the state. */
  writtenEpoch: tagged(1, withDefault(int32, -1)),
});

/** LeaseState (30002): one operation on the lease journal of a share partition; between brokers. */
export const LeaseState = api({ key: 30002, name: 'LeaseState', versions: [0, 0], flexibleFrom: 0, request, response });
