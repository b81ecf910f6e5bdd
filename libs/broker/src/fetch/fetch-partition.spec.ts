import { ZERO_UUID } from '@trunkline/kernel';
import { FetchPartition } from './fetch-partition.js';

const REQUEST = { fetchOffset: 5n, partitionMaxBytes: 1_000, currentLeaderEpoch: 2, lastFetchedEpoch: 1 };
const RESULT = {
  errorCode: 0,
  highWatermark: 5,
  logStartOffset: 0,
  sizeBytes: 0,
  preferredReadReplica: -1,
  isUrgent: false,
  diverges: false,
};

describe('the high watermark of an idle partition in a fetch session', () => {
  let partition: FetchPartition;
  beforeEach(() => void (partition = new FetchPartition('table', ZERO_UUID, 0, REQUEST)));

  it('is sent once', () => {
    partition.markSent(RESULT);
    partition.update({ ...REQUEST, partitionMaxBytes: 4_000 });
    expect(partition.mustSend(RESULT)).toBe(false);
  });

  it('is sent again after a divergence, because the follower ignores it then', () => {
    partition.markSent({ ...RESULT, diverges: true });
    partition.update({ ...REQUEST, lastFetchedEpoch: 0 });
    expect(partition.mustSend(RESULT)).toBe(true);
  });

  it('is sent again in a new leader epoch, because the follower drops the responses to its previous role', () => {
    partition.markSent(RESULT);
    partition.update({ ...REQUEST, currentLeaderEpoch: 3 });
    expect(partition.mustSend(RESULT)).toBe(true);
  });
});
