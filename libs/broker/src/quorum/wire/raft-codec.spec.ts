import { describe, expect, it } from '@jest/globals';
import { ApiError, type Uuid, concatBytes, epoch, nodeId, offset } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { type AnyApi, type RequestOf, decodeBody, encodeBody } from '@trunkline/kafka-protocol';
import { type LogBatch, NO_RECORDS, type RaftRequest, type RaftResponse } from '@trunkline/broker-raft';
import { buildBatch } from '@trunkline/kafka-records';
import { beginQuorumEpochCodec, endQuorumEpochCodec } from './epochs.js';
import { fetchSnapshotCodec } from './fetch-snapshot.js';
import { fetchCodec } from './fetch.js';
import { addRaftVoterCodec, removeRaftVoterCodec, updateRaftVoterCodec } from './voter-changes.js';
import { voteCodec } from './vote.js';
import type { RaftCodec } from './raft-codec.js';

const DIRECTORY = 'JoyJbmyLiCKDbbx5HwyyXg' as Uuid;
const OTHER_DIRECTORY = 'LBiYshaJjamtSC5GU1N_cw' as Uuid;
const CONTEXT = { listenerName: 'CONTROLLER', crc32c };
const endpoint = (port: number) => ({ name: 'CONTROLLER', host: '10.0.0.1', port });
const listeners = [endpoint(9093), { name: 'OTHER', host: '::1', port: 65_535 }];
const sender = { clusterId: 'c', replicaId: nodeId(3), replicaDirectoryId: DIRECTORY };
const voter = { voterId: nodeId(2), voterDirectoryId: OTHER_DIRECTORY };
const led = {
  errorCode: 'NONE' as const,
  leaderId: nodeId(1),
  leaderEpoch: epoch(7),
  nodeEndpoints: [{ id: nodeId(1), endpoints: [endpoint(9093)] }],
};
const leaderless = { errorCode: 'NOT_LEADER_OR_FOLLOWER' as const, leaderId: nodeId(-1), leaderEpoch: epoch(8), nodeEndpoints: [] }; // prettier-ignore
const changed = { errorMessage: 'why' };
/** Responses to voter changes do not name the leader. */
const bare = { leaderId: nodeId(-1), leaderEpoch: epoch(0), nodeEndpoints: [] };

function batch(baseOffset: number): LogBatch {
  const bytes = buildBatch([{ value: Uint8Array.of(1, 2), timestampMs: 5 }], { crc32c, baseOffset, leaderEpoch: 4 });
  return { baseOffset: offset(baseOffset), epoch: epoch(4), count: 1, bytes };
}

const fetched = { api: 'fetch' as const, highWatermark: offset(40), logStartOffset: offset(12) };
const snapshotId = { endOffset: offset(12), epoch: epoch(3) };

interface Sample {
  readonly name: string;
  readonly codec: RaftCodec<AnyApi, RaftRequest, RaftResponse>;
  readonly requests: readonly RaftRequest[];
  readonly responses: readonly RaftResponse[];
}

function sample<A extends AnyApi, Request extends RaftRequest, Response extends RaftResponse>(
  codec: RaftCodec<A, Request, Response>,
  requests: readonly Request[],
  responses: readonly Response[],
): Sample {
  return { name: codec.api.name, codec: codec as unknown as Sample['codec'], requests, responses };
}

const position = { lastOffsetEpoch: epoch(6), lastOffset: offset(2 ** 40), replicaEpoch: epoch(6) };
const SAMPLES: readonly Sample[] = [
  sample(
    voteCodec,
    [
      { api: 'vote', ...sender, ...voter, ...position, preVote: true },
      { api: 'vote', ...sender, ...voter, ...position, preVote: false, clusterId: undefined },
    ],
    [
      { api: 'vote', ...led, voteGranted: true },
      { api: 'vote', ...leaderless, voteGranted: false },
    ],
  ),
  sample(
    beginQuorumEpochCodec,
    [{ api: 'begin-quorum-epoch', clusterId: 'c', ...voter, leaderId: nodeId(1), leaderEpoch: epoch(7), leaderEndpoints: listeners }], // prettier-ignore
    [{ api: 'begin-quorum-epoch', ...led }],
  ),
  sample(
    endQuorumEpochCodec,
    [
      {
        api: 'end-quorum-epoch',
        clusterId: 'c',
        leaderId: nodeId(1),
        leaderEpoch: epoch(7),
        preferredCandidates: [{ candidateId: nodeId(3), candidateDirectoryId: DIRECTORY }],
        leaderEndpoints: listeners,
      },
    ],
    [{ api: 'end-quorum-epoch', ...leaderless }],
  ),
  sample(
    fetchCodec,
    [
      {
        api: 'fetch',
        ...sender,
        currentLeaderEpoch: epoch(7),
        fetchOffset: offset(39),
        lastFetchedEpoch: epoch(6),
        highWatermark: offset(38),
        maxWaitMs: 300,
        maxBytes: 1024,
      },
      {
        api: 'fetch',
        ...sender,
        currentLeaderEpoch: epoch(7),
        fetchOffset: offset(39),
        lastFetchedEpoch: epoch(6),
        highWatermark: offset(38),
        maxWaitMs: 0,
        maxBytes: NO_RECORDS,
      },
    ],
    [
      { ...fetched, ...led, records: [batch(39), batch(40)] },
      { ...fetched, ...led, divergingEpoch: { epoch: epoch(5), endOffset: offset(20) }, records: [] },
      { ...fetched, ...led, snapshotId, records: [] },
      { ...fetched, ...leaderless, highWatermark: offset(-1), records: [] },
    ],
  ),
  sample(
    fetchSnapshotCodec,
    [{ api: 'fetch-snapshot', ...sender, currentLeaderEpoch: epoch(7), snapshotId, position: 9, maxBytes: 77 }],
    [{ api: 'fetch-snapshot', ...led, snapshotId, size: 100, position: 9, unalignedRecords: Uint8Array.of(1, 2, 3) }],
  ),
  sample(
    addRaftVoterCodec,
    [{ api: 'add-raft-voter', clusterId: 'c', ...voter, timeoutMs: 500, listeners, ackWhenCommitted: false }],
    [{ api: 'add-raft-voter', errorCode: 'DUPLICATE_VOTER', ...bare, ...changed }],
  ),
  sample(
    removeRaftVoterCodec,
    [{ api: 'remove-raft-voter', clusterId: 'c', ...voter }],
    [{ api: 'remove-raft-voter', errorCode: 'VOTER_NOT_FOUND', ...bare, ...changed }],
  ),
  sample(
    updateRaftVoterCodec,
    [{ api: 'update-raft-voter', clusterId: 'c', ...voter, currentLeaderEpoch: epoch(7), listeners }],
    [{ api: 'update-raft-voter', ...led, errorMessage: undefined }],
  ),
];

/** Encodes and decodes a request in the latest version. */
function requested({ codec }: Sample, request: RaftRequest): RequestOf<AnyApi> {
  const { api } = codec;
  const version = api.versions[1];
  return decodeBody(api.request, version, concatBytes(encodeBody(api.request, version, codec.writeRequest(request) as never))); // prettier-ignore
}

function reported({ codec }: Sample, response: RaftResponse): RaftResponse {
  const { api } = codec;
  const version = api.versions[1];
  const bytes = concatBytes(encodeBody(api.response, version, codec.writeResponse(response, CONTEXT) as never));
  return codec.readResponse(decodeBody(api.response, version, bytes) as never, CONTEXT);
}

describe.each(SAMPLES.map((one) => [one.name, one] as const))('%s', (_name, one) => {
  it('preserves every Raft request', () => {
    for (const request of one.requests) expect(one.codec.readRequest(requested(one, request))).toEqual(request);
  });

  it('preserves every Raft response', () => {
    for (const response of one.responses) {
      expect(reported(one, response)).toEqual(response);
    }
  });

  it('preserves INCONSISTENT_CLUSTER_ID', () => {
    const result = reported(one, { ...one.responses[0]!, errorCode: 'INCONSISTENT_CLUSTER_ID' });
    expect(result.errorCode).toBe('INCONSISTENT_CLUSTER_ID');
  });
});

describe('a message from another node', () => {
  const [vote, , , fetch] = SAMPLES as [Sample, Sample, Sample, Sample];

  it('is rejected if it names another partition', () => {
    const request = requested(vote, vote.requests[0]!) as unknown as { topics: { topicName: string }[] };
    const other = { ...request, topics: request.topics.map((topic) => ({ ...topic, topicName: 'orders' })) };
    expect(() => vote.codec.readRequest(other as never)).toThrow(/INVALID_REQUEST: the quorum has one partition/);
    expect(() => vote.codec.readRequest({ ...request, topics: [] } as never)).toThrow(ApiError);
  });

  it('is rejected if a checksum is wrong', () => {
    const damaged = batch(39);
    damaged.bytes[damaged.bytes.byteLength - 1]! ^= 1;
    expect(() => reported(fetch, { ...fetched, ...led, records: [damaged] })).toThrow(/CORRUPT_MESSAGE: the checksum/);
  });

  it('is rejected if its error code is not a quorum error', () => {
    const broken = { throttleTimeMs: 0, errorCode: -1, sessionId: 0, responses: [], nodeEndpoints: [] };
    expect(() => fetch.codec.readResponse(broken as never, CONTEXT)).toThrow('UNKNOWN_SERVER_ERROR');
  });
});
