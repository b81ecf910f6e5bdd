import { type LeaseOperation, NO_SHARE_STATE, type ShareStateView, journalAppendOf } from '@trunkline/coordinator';
import { ApiError } from '@trunkline/kernel';
import { type Decoded, type Encodable, LeaseState, errorName } from '@trunkline/protocol';
import type { JournalRequester } from '../../share/share-state-client.js';

type Request = (typeof LeaseState)['request'];
type Response = (typeof LeaseState)['response'];

/** By wire code. */
const KINDS = ['open-journal', 'append-journal', 'initialize-journal', 'read-journal'] as const;

/** Keeps the field in range, however low the limit is. */
const MEMORY_PERCENT_MAX = 1_000;

export const requestJournal: JournalRequester = async (node, key, { kind, ...fields }, { peers, timeoutMs }) => {
  const request = { ...key, ...fields, operation: KINDS.indexOf(kind) };
  return leaseStateOf(await peers.request(node, LeaseState, request, { connectionName: 'lease-state', timeoutMs }));
};

/** Throws ApiError INVALID_REQUEST for an unknown operation. */
export function leaseOperationOf(request: Decoded<Request>): LeaseOperation {
  const kind = KINDS[request.operation];
  if (kind === undefined) throw new ApiError('INVALID_REQUEST', `unknown lease state operation ${request.operation}`);
  return { kind, ...journalAppendOf(request) };
}

export function leaseStateResult({
  stateEpoch,
  startOffset,
  page,
  memoryUsage = 0,
}: ShareStateView): Omit<Encodable<Response>, 'errorCode' | 'errorMessage'> {
  const memoryPercent = Math.min(Math.floor(100 * memoryUsage), MEMORY_PERCENT_MAX);
  return { stateEpoch, startOffset, writer: -1, firstSequence: -1, entries: [], ...page, memoryPercent };
}

/** Throws the response's error. */
function leaseStateOf(response: Decoded<Response>): ShareStateView {
  const { errorCode, errorMessage, stateEpoch, entries, writtenEpoch } = response;
  if (errorCode !== 0) throw new ApiError(errorName(errorCode), errorMessage ?? '');
  const memoryUsage = response.memoryPercent / 100;
  const page = {
    writer: Number(response.writer),
    firstSequence: Number(response.firstSequence),
    entries,
    writtenEpoch,
  };
  return { ...NO_SHARE_STATE, stateEpoch, startOffset: Number(response.startOffset), page, memoryUsage };
}
