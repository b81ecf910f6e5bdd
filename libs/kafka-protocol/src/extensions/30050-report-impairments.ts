import { api } from '../api.js';
import { array, bool, int16, int32, int64, struct, uuid } from '../schema.js';

const request = struct({
  brokerId: int32,
  brokerEpoch: int64,
  /** The brokers that do not respond to this one. */
  unreachableBrokers: array(int32),
  /** Whether a data directory is below its reserve, so that producers are rejected. */
  isDiskFull: bool,
  /** The in-sync followers on this broker that have no space for their leaders' records. */
  stalledReplicas: array(struct({ topicId: uuid, partition: int32 })),
});

/** ReportImpairments (30050): a running broker reports to the controller what keeps it from serving. */
export const ReportImpairments = api({
  key: 30050,
  name: 'ReportImpairments',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response: struct({ errorCode: int16 }),
});
