// Bugs that undo the recovery from a changed topic, a blocked event loop or a damaged segment. See ./index.d.mts for the format.
export const RECOVERY = [
  {
    name: 'subscriptions ignore added partitions',
    source: 'nothing may assume a constant partition count',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/engine-kafka/src/topic-watch.ts',
        find: 'topic.partitions.length <= known.partitions.length',
        replace: 'true',
      },
    ],
  },
  {
    name: 'a group that starts from the latest offset skips to the end of added partitions',
    source: 'an added partition is read from its start',
    foundBy: 'system',
    changes: [
      { file: 'libs/engine-kafka/src/start-offsets.ts', find: "isNew(partition) ? 'earliest' : from", replace: 'from' },
    ],
  },
  {
    name: 'subscriptions take a re-created topic for the old one',
    source: 'state kept by topic name must not outlive the topic',
    foundBy: 'system',
    changes: [{ file: 'libs/engine-kafka/src/topic-watch.ts', find: 'topicId !== topic.topicId', replace: 'false' }],
  },
  {
    name: 'a group restarts from expired offsets without a warning',
    source: 'repeats after offset expiry are logged',
    foundBy: 'system',
    changes: [{ file: 'libs/engine-kafka/src/expired-offsets.ts', find: 'old.length === 0', replace: 'true' }],
  },
  {
    name: 'redeliveries after a blocked event loop are not counted',
    source: 'every redelivery is counted, bounded and logged',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/engine-kafka/src/stall-detector.ts',
        find: 'durationMs >= this.sessionTimeoutMs / 2',
        replace: 'false',
      },
    ],
  },
  {
    name: 'reads do not verify checksums',
    source: 'damaged data is never served',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/log/src/segment/segment-read.ts',
        find: '!batch.checksumHolds(this.rules.crc32c)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'reads trust the base offset of a batch',
    source: 'the checksum of a batch does not cover its base offset',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/log/src/segment/segment-read.ts',
        find: 'let error = this.#headerError(bytes, at);',
        replace: 'let error;',
      },
    ],
  },
  {
    name: 'a leader sends damaged batches to its followers',
    source: 'damaged data is never replicated',
    foundBy: 'cluster',
    changes: [
      {
        file: 'libs/log/src/segment/segment-read.ts',
        find: 'error = this.#contentError(bytes, at);',
        replace: '',
      },
    ],
  },
  {
    name: 'a replica in which a read finds damage is not repaired',
    source: 'a damaged replica is repaired from a healthy one',
    foundBy: 'cluster',
    changes: [
      {
        file: 'libs/broker/src/replica/recovery/replica-recovery.ts',
        find: 'replicas.approveRepair(partition);',
        replace: 'continue;',
      },
    ],
  },
];
