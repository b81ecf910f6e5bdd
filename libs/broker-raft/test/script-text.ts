import { NO_RECORDS, type Effects, type LogBatch, type RaftRequest, type RaftResponse } from '../src/index.js';
import { textOf } from './script-node.js';

const batches = (all: readonly LogBatch[]): string =>
  all.map((batch) => `${batch.baseOffset}:${textOf(batch)}`).join(' ');

/** Formats a request for the transcript. */
export function requestText(request: RaftRequest): string {
  switch (request.api) {
    case 'vote': {
      const log = `log ${request.lastOffset}/e${request.lastOffsetEpoch}`;
      return `${request.preVote ? 'pre-vote' : 'vote'} e${request.replicaEpoch} ${log}`;
    }
    case 'begin-quorum-epoch':
      return `begin-epoch e${request.leaderEpoch}`;
    case 'end-quorum-epoch':
      return `end-epoch e${request.leaderEpoch}, successors ${request.preferredCandidates.map((each) => each.candidateId).join(' ')}`;
    case 'fetch':
      if (request.maxBytes === NO_RECORDS) return `keep-alive ${request.fetchOffset}/e${request.lastFetchedEpoch}`;
      return `fetch ${request.fetchOffset}/e${request.lastFetchedEpoch}`;
    case 'fetch-snapshot':
      return `fetch snapshot ${request.snapshotId.endOffset}/e${request.snapshotId.epoch} from ${request.position}`;
    case 'add-raft-voter':
      return `add voter ${request.voterId}`;
    case 'remove-raft-voter':
      return `remove voter ${request.voterId}`;
    case 'update-raft-voter':
      return `update voter ${request.listeners.map(({ host, port }) => `${host}:${port}`).join(' ')}`;
  }
}

/** Formats a response for the transcript. */
export function responseText(response: RaftResponse): string {
  const leader = response.leaderId < 0 ? 'no leader in' : `${response.leaderId} is leader in`;
  if (response.errorCode !== 'NONE') return `${response.errorCode}, ${leader} e${response.leaderEpoch}`;
  switch (response.api) {
    case 'vote':
      return response.voteGranted ? 'yes' : `no, ${leader} e${response.leaderEpoch}`;
    case 'fetch': {
      const { divergingEpoch, snapshotId, records, highWatermark } = response;
      if (divergingEpoch !== undefined)
        return `diverging epoch e${divergingEpoch.epoch} ends at ${divergingEpoch.endOffset}`;
      if (snapshotId !== undefined) return `needs snapshot ${snapshotId.endOffset}/e${snapshotId.epoch}`;
      return `${records.length === 0 ? 'no records' : batches(records)}, committed ${highWatermark}`;
    }
    case 'fetch-snapshot':
      return `bytes ${response.position}-${response.position + response.unalignedRecords.byteLength} of ${response.size}`;
    case 'begin-quorum-epoch':
    case 'end-quorum-epoch':
    case 'add-raft-voter':
    case 'remove-raft-voter':
    case 'update-raft-voter':
      return 'ok';
  }
}

/** Formats a step's disk effects, in the order in which they are performed. */
export function* effectTexts(id: number, effects: Effects): Generator<string> {
  const { persist, truncateTo, snapshotChunk, installSnapshot, append, startAt } = effects;
  if (persist !== undefined) {
    const vote = persist.votedFor === undefined ? '' : ` vote ${persist.votedFor.id}`;
    const leader = persist.leaderId === undefined ? '' : ` leader ${persist.leaderId}`;
    yield `${id} persists e${persist.epoch}${vote}${leader}${persist.needsRepair ? ' needs repair' : ''}`;
  }
  if (truncateTo !== undefined) yield `${id} truncates to ${truncateTo}`;
  if (snapshotChunk !== undefined)
    yield `${id} writes ${snapshotChunk.bytes.byteLength} snapshot bytes at ${snapshotChunk.position}`;
  if (installSnapshot !== undefined)
    yield `${id} installs snapshot ${installSnapshot.endOffset}/e${installSnapshot.epoch}`;
  if (append !== undefined) yield `${id} appends ${batches(append)}`;
  if (startAt !== undefined) yield `${id} moves its log start to ${startAt.endOffset}`;
}

/** Formats a step's commits, proposal outcomes and role change. */
export function* outcomeTexts(id: number, { committedTo, settled, role }: Effects): Generator<string> {
  if (committedTo !== undefined) yield `${id} commits up to ${committedTo}`;
  for (const { errorCode, baseOffset, ticket } of settled) {
    if (ticket >= 0) yield `${id} completes the proposal${baseOffset < 0 ? '' : ` at ${baseOffset}`}: ${errorCode}`;
  }
  if (role === undefined) return;
  const leader = role.leaderId === undefined || role.kind === 'leader' ? '' : ` of ${role.leaderId}`;
  yield `${id} is ${role.kind}${leader} e${role.epoch}${role.isReady ? ', ready' : ''}`;
}
