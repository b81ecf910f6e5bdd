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
    // Only every fifth seed changes the topic, and a quarter of those start from the latest offset.
    first: 5,
    stride: 5,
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
    name: 'a slow member gets no longer lease after it has lost a partition',
    source: 'a message that always blocks still finishes',
    foundBy: 'test/integration/blocked-members.slow.spec.ts',
    changes: [
      { file: 'libs/engine-kafka/src/group-session.ts', find: '2 * stallMs + this.#stalls.timeoutMs', replace: '0' },
    ],
  },
  {
    name: 'a slow member discards its late results',
    source: 'a late success counts if nobody else has had the partition',
    foundBy: 'test/integration/blocked-members.slow.spec.ts',
    changes: [{ file: 'libs/engine-kafka/src/membership.ts', find: 'canRetain && wasGranted', replace: 'false' }],
  },
  {
    name: 'a slow member resumes a partition that another has had',
    source: 'a late success counts only if nobody else has had the partition',
    foundBy: 'test/integration/late-completion.slow.spec.ts',
    changes: [
      {
        file: 'libs/bus/src/engine-kit/crashes/crash-tracker.ts',
        find: 'holder === this.options.processId',
        replace: 'true',
      },
    ],
  },
  {
    name: 'a slow member expires although it is connected',
    source: 'a connected member keeps its partitions for leaseMs',
    foundBy: 'libs/broker-coordinator/src/group/member-lease.spec.ts',
    changes: [
      { file: 'libs/broker-coordinator/src/group/membership.ts', find: 'lease.isConnected()', replace: 'false' },
    ],
  },
  {
    name: 'a slow member trusts a response from before its stall',
    source: 'a member that wakes up asks the server first',
    foundBy: 'libs/bus/src/engine-kit/ownership-guard.spec.ts',
    changes: [
      {
        file: 'libs/bus/src/engine-kit/ownership-guard.ts',
        find: 'sentMs < this.#unconfirmedSinceMs',
        replace: 'false',
      },
    ],
  },
  {
    name: 'a slow member has a limit in the process of its broker',
    source: 'a breakpoint is safe with an embedded broker',
    foundBy: 'test/integration/blocked-members.slow.spec.ts',
    changes: [
      {
        file: 'libs/broker/src/handlers/groups/30070-group-heartbeat.ts',
        find: 'isInProcess ? Infinity : leaseMs',
        replace: 'leaseMs',
      },
    ],
  },
  {
    name: 'reads do not verify checksums',
    source: 'damaged data is never served',
    foundBy: 'system',
    changes: [
      {
        file: 'libs/broker-log/src/segment/segment-read.ts',
        find: '!batch.checksumHolds(this.rules.crc32c)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'reads trust the base offset of a batch',
    source: 'the checksum of a batch does not cover its base offset',
    foundBy: 'libs/broker-log/src/compaction/compaction.spec.ts',
    changes: [
      {
        file: 'libs/broker-log/src/segment/segment-read.ts',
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
        file: 'libs/broker-log/src/segment/segment-read.ts',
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
  {
    name: 'the last leader is elected before the logs are compared',
    source: 'one damaged copy loses no committed record (release 0.5.0)',
    foundBy: 'cluster',
    first: 2,
    stride: 2,
    changes: [
      {
        file: 'libs/broker-metadata/src/controller/partitions/partition-change-set.ts',
        find: 'comparesLogs: true,',
        replace: '',
      },
    ],
  },
  {
    name: 'a replica that knows of a loss stays eligible to lead',
    source: 'one damaged copy loses no committed record (release 0.5.0)',
    foundBy: 'cluster',
    first: 2,
    stride: 2,
    changes: [
      {
        file: 'libs/broker/src/replica/recovery/report-lost-replicas.ts',
        find: 'while (waiting.length > 0) {',
        replace: 'while (false) {',
      },
    ],
  },
];
