// Bugs in the Raft quorum. See ./index.d.mts for the format.
export const QUORUM = [
  {
    name: 'acknowledges before fsync',
    source: 'NATS #7567',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/syncer.ts',
        find: 'await this.storage.sync();',
        replace: '',
      },
    ],
  },
  {
    name: 'forgets its vote',
    source: 'NATS bf8ebe7dd',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/host.ts',
        find: 'if (persist !== undefined) await storage.writeHardState(persist);',
        replace: '',
      },
    ],
  },
  {
    name: 'votes twice in an epoch',
    source: 'NATS f4aca783c',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/votes.ts',
        find: '(votedFor !== undefined && !isSame(votedFor, candidate))',
        replace: 'false',
      },
    ],
  },
  {
    name: 'commits older epochs by counting',
    source: 'NATS c8687fc4d: Figure 8 of the Raft paper',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/leader.ts',
        find: 'if (end <= this.#startOffset || !',
        replace: 'if (!',
      },
    ],
  },
  {
    name: 'counts what its own disk does not have',
    source: 'etcd 169f4c3',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/progress.ts',
        find: '? outline.stableEnd',
        replace: '? outline.endOffset',
      },
    ],
  },
  {
    name: 'fetches again before the fetched batches are synced',
    source: 'only synced data counts towards a commit',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/replica.ts',
        find: 'return this.outline.stableEnd === this.outline.endOffset;',
        replace: 'return true;',
      },
      {
        file: 'libs/broker-raft/src/unattached.ts',
        find: 'fetchOffset: outline.stableEnd',
        replace: 'fetchOffset: outline.endOffset',
      },
      {
        file: 'libs/broker-raft/src/unattached.ts',
        find: 'outline.epochAt(outline.stableEnd - 1)',
        replace: 'outline.lastEpoch',
      },
    ],
  },
  {
    name: 'votes for a candidate whose log is behind',
    source: 'Raft, 5.4.1',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/votes.ts',
        find: '!outline.isUpToDate(lastOffset, lastOffsetEpoch)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'truncates to the high watermark',
    source: 'KIP-101',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/follower.ts',
        find: 'this.replica.truncateTo(target);',
        replace: 'this.replica.truncateTo(this.replica.highWatermark);',
      },
    ],
  },
  {
    name: 'applies a voter change only when it is committed',
    source: 'NATS 12fff3a32',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/log-outline.ts',
        find: 'return this.#voters.at(-1)!.set;',
        replace: 'return (this.#voters.findLast(({ offset }) => offset < this.committed) ?? this.#voters[0]!).set;',
      },
      {
        file: 'libs/broker-raft/src/log-outline.ts',
        find: '  #startOffset: Offset;',
        replace: '  committed = 0 as Offset;\n  #startOffset: Offset;',
      },
      {
        file: 'libs/broker-raft/src/replica.ts',
        find: 'this.#highWatermark = highWatermark;',
        replace: 'this.#highWatermark = this.outline.committed = highWatermark;',
      },
    ],
  },
  {
    name: 'changes voters while another change is in progress',
    source: 'NATS 434b02bc9',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/membership.ts',
        find: "if (this.#pending !== undefined) return 'another",
        replace: "if (this.#pending === null) return 'another",
      },
      {
        file: 'libs/broker-raft/src/membership.ts',
        find: 'return outline.votersOffset >= highWatermark ?',
        replace: 'return outline.votersOffset < highWatermark - 1e9 ?',
      },
    ],
  },
  {
    name: 'changes voters before committing a record in its epoch',
    source: 'Ongaro, raft-dev, 2015',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/membership.ts',
        find: 'if (!this.isReady())',
        replace: 'if (this.#pending === null)',
      },
      {
        file: 'libs/broker-raft/src/membership.ts',
        find: 'return outline.votersOffset >= highWatermark ?',
        replace: 'return outline.votersOffset < highWatermark - 1e9 ?',
      },
    ],
  },
  {
    name: 'keeps a voter change that was truncated',
    source: 'NATS 2f60ea8fe',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/log-outline.ts',
        find: 'at === 0 || offset < endOffset',
        replace: 'at === 0 || offset < endOffset + 1e9',
      },
    ],
  },
  {
    name: 'puts uncommitted voters into snapshots',
    source: 'NATS 1fae6111c',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/raft.ts',
        find: 'outline.votersAt(endOffset).toArray()',
        replace: 'outline.voters.toArray()',
      },
    ],
  },
  {
    name: 'takes a blank disk for the old one',
    source: 'KAFKA-12181',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/voters.ts',
        find: 'left.id === right.id && left.directoryId === right.directoryId',
        replace: 'left.id === right.id',
      },
    ],
  },
  {
    name: 'participates with a blank disk that reuses its directory ID',
    source: 'a wiped voter must not vote',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/replica.ts',
        find: 'return this.#hard.mayHaveForgotten && ',
        replace: 'return false && ',
      },
    ],
  },
  {
    name: 'votes with a damaged log',
    source: 'NATS #7587',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/votes.ts',
        find: 'hard.needsRepair || ',
        replace: '',
      },
    ],
  },
  {
    name: 'counts fetches of older epochs',
    source: 'Kip320.tla rule 3',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/requests.ts',
        find: "if (request.currentLeaderEpoch < epoch) return reject('FENCED_LEADER_EPOCH');",
        replace: '',
      },
    ],
  },
  {
    name: 'follows the leader named in a granted vote',
    source: 'the raft simulation',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/raft.ts',
        find: "if (response.api === 'vote' && response.voteGranted && leaderEpoch === epoch) return false;",
        replace: '',
      },
      {
        file: 'libs/broker-raft/src/raft.ts',
        find: 'if (leaderEpoch === epoch && this.#hasLost(leaderId) && to.id !== leaderId) return false;',
        replace: '',
      },
    ],
  },
  {
    name: 'does not run for election after appending its own removal',
    source: "Ongaro's thesis, 4.2.2",
    foundBy: 'libs/broker-raft/src/voters.spec.ts',
    changes: [
      {
        file: 'libs/broker-raft/src/replica.ts',
        find: '(outline.votersOffset >= this.#highWatermark && outline.earlierVoters?.has(this.self) === true)',
        replace: 'false',
      },
    ],
  },
  {
    name: 'counts itself although it is not a voter',
    source: 'KAFKA-17608',
    foundBy: 'raft',
    changes: [
      {
        file: 'libs/broker-raft/src/progress.ts',
        find: 'ends.sort(',
        replace: 'if (!outline.voters.has(self)) ends.push(outline.stableEnd);\n    ends.sort(',
      },
    ],
  },
];
