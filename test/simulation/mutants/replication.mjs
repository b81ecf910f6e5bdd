// Bugs in partition replication, the controller and the group coordinator. See ./index.d.mts for the format.
export const REPLICATION = [
  {
    name: 'followers truncate to their watermark',
    source: 'KIP-101',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/replica/partition.ts',
        find: 'this.#savedEnd,\n      );',
        replace: 'this.#savedEnd,\n      );\n      void this.#follower.truncate(this.highWatermark);',
      },
    ],
  },
  {
    name: 'followers do not send their last fetched epoch',
    source: 'KAFKA-6361',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/replica/follower-role.ts',
        find: 'lastFetchedEpoch: log.epochForOffset(log.endOffset) ?? NO_EPOCH,',
        replace: 'lastFetchedEpoch: NO_EPOCH,',
      },
    ],
  },
  {
    name: 'leaders count what was fetched in another epoch',
    source: 'Kip320 rule 3',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/fetch/partition-read.ts',
        find: 'const leaderEpoch = Math.max(of.currentLeaderEpoch, NO_EPOCH);',
        replace: 'const leaderEpoch = NO_EPOCH;',
      },
      {
        file: 'libs/broker/src/fetch/partition-read.ts',
        find: 'of.lastFetchedEpoch !== UNKNOWN && this.#checkDivergence(partition)',
        replace: 'reader.replica === undefined && of.lastFetchedEpoch !== UNKNOWN && this.#checkDivergence(partition)',
      },
    ],
  },
  {
    name: 'replicas join the ISR before reaching the start of the leader epoch',
    source: 'KAFKA-7128',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/replica/leader-replication.ts',
        find: ' && endOffset >= this.epochStart',
        replace: '',
      },
    ],
  },
  {
    name: 'a replica joins the ISR with a fetch from an earlier broker epoch',
    source: 'KIP-903',
    foundBy: 'libs/broker/src/replica/leader-replication.spec.ts',
    changes: [
      {
        file: 'libs/broker/src/replica/leader-replication.ts',
        find: '(brokerEpoch === UNKNOWN_BROKER_EPOCH || brokerEpoch === current)',
        replace: 'brokerEpoch >= UNKNOWN_BROKER_EPOCH',
      },
    ],
  },
  {
    name: 'the controller adds a replica with a stale broker epoch to the ISR',
    source: 'KIP-903',
    foundBy: 'libs/broker-metadata/src/controller/partitions/alter-partition.spec.ts',
    changes: [
      {
        file: 'libs/broker-metadata/src/controller/partitions/alter-partition.ts',
        find: 'brokerEpoch === -1n || brokerEpoch === broker.epoch',
        replace: 'brokerEpoch <= broker.epoch',
      },
    ],
  },
  {
    name: 'acknowledges with fewer in sync than min.insync.replicas',
    source: 'KIP-966',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/replica/leader-replication.ts',
        find: 'if (this.isUnderMinIsr) return;',
        replace: '',
      },
    ],
  },
  {
    name: 'an ISR shrink takes effect before the controller accepts it',
    source: 'AsyncIsr.tla',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/replica/leader-replication.ts',
        find: 'if (stay.length < this.#isr.size) this.#propose(stay, undefined);',
        replace:
          'if (stay.length < this.#isr.size) {\n        this.#propose(stay, undefined);\n        this.#isr = new Set(stay);\n      }',
      },
    ],
  },
  {
    name: 'followers serve records above the high watermark',
    source: 'KIP-392',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker/src/fetch/partition-read.ts',
        find: 'return highWatermark;',
        replace: 'return highWatermark > log.durableEnd ? highWatermark : log.durableEnd;',
      },
    ],
  },
  {
    name: 'any replica may lead, clean or not',
    source: 'KIP-966',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker-metadata/src/controller/partitions/partition-changes.ts',
        find: 'const eligible = isr.length > 0 ? isr : elr;',
        replace: 'const eligible = replicas;',
      },
    ],
  },
  {
    name: 'a broker stays eligible to lead after an unclean shutdown',
    source: 'KIP-966',
    foundBy: 'partitions',
    changes: [
      {
        file: 'libs/broker-metadata/src/controller/partitions/partition-changes.ts',
        find: 'const unclean = update.unclean ?? NO_BROKERS;',
        replace: 'const unclean = NO_BROKERS;',
      },
    ],
  },
  {
    name: 'producers wait for the leader alone',
    source: 'acks=1 does not survive a failover',
    foundBy: 'cluster',
    changes: [
      {
        file: 'test/simulation/cluster/clients.ts',
        find: 'deliveryTimeoutMs: this.#deliveryMs,',
        replace: 'acks: 1,\n      idempotent: false,\n      deliveryTimeoutMs: this.#deliveryMs,',
      },
    ],
  },
  {
    name: 'topics enable unclean leader election',
    source: 'unclean leader election is off by default',
    foundBy: 'cluster',
    changes: [
      {
        file: 'test/simulation/cluster/simulation.ts',
        find: "'segment.ms': '5000'",
        replace: "'segment.ms': '5000', 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1'",
      },
    ],
  },
  {
    name: 'committed offsets are not replicated',
    source: 'commits are replicated before they are acknowledged',
    foundBy: 'cluster',
    changes: [
      {
        file: 'test/simulation/cluster/node.ts',
        find: "'offsets.topic.replication.factor': '3'",
        replace: "'offsets.topic.replication.factor': '1'",
      },
    ],
  },
  {
    name: 'the coordinator responds before its log is replicated',
    source: 'Redpanda #6018',
    foundBy: 'cluster',
    changes: [
      {
        file: 'libs/broker/src/groups/partition-shard-log.ts',
        find: '    return committed;',
        replace: '    committed.catch(() => {});\n    return Promise.resolve();',
      },
    ],
  },
  {
    name: 'a damaged replica is never copied again',
    source: 'Protocol-Aware Recovery',
    foundBy: 'cluster',
    changes: [
      {
        file: 'libs/broker/src/replica/replica-opener.ts',
        find: 'return leader >= 0 && leader !== id',
        replace: 'return false && leader !== id',
      },
    ],
  },
];
