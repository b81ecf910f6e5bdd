import { JOB_LIMITS, JOB_STATES, type JobError } from '@trunkline/jobs';
import { ApiError, utf8 } from '@trunkline/kernel';
import {
  type DecodedJobCall,
  JOB_CHANGES,
  JOB_EXCHANGE_LIMITS,
  JOB_OPERATION_NAMES,
  JOB_ORDERS,
  JOB_SETTLEMENT_KINDS,
  LEASE_LIMITS,
} from '@trunkline/protocol';
import { requireRange } from '../handlers/limits/require-range.js';
import { isMoveCall } from './move-operations.js';

type Body<Name extends keyof DecodedJobCall> = NonNullable<DecodedJobCall[Name]>;

/** Each costs a scan of the partition's leases. A client has one, unless its joins fail too. */
const LOST_CLAIMS_MAX = 16;

/** Throws ApiError INVALID_REQUEST unless the call has at most one operation, and its numbers and text are in range. */
export function validateCall(call: DecodedJobCall): void {
  let count = 0;
  for (const name of JOB_OPERATION_NAMES) if (call[name] !== null) count += 1;
  requireRange('the number of operations in a call', count, 0, 1);
  const { join, claim, settle, renew, progress, mark, lookup, read, list, adopt, change } = call;
  if (isMoveCall(call)) validateMove(call);
  if (join !== null) validateJoin(join);
  if (claim !== null) validateClaim(claim);
  if (settle !== null) validateSettlements(settle);
  if (renew !== null) {
    requireRange('the number of tokens', renew.length, 0, JOB_LIMITS.batchSizeMax);
    for (const token of renew) requireInteger('a token', token);
  }
  if (progress !== null) validateProgress(progress);
  if (mark !== null) requireInteger('a token', mark.token);
  if (lookup !== null) requireText('a job id', lookup.id, JOB_LIMITS.idBytesMax);
  if (read !== null) requireInteger('an offset', read.offset);
  if (list !== null) validateList(list);
  if (adopt !== null) {
    requireInteger('a token', adopt.token);
    requireRange('the length of a job id', adopt.id.length, 1, JOB_LIMITS.idBytesMax);
    requireText('a job id', adopt.id, JOB_LIMITS.idBytesMax);
  }
  if (change !== null) {
    requireText('a job id', change.id, JOB_LIMITS.idBytesMax);
    requireRange('the kind of a change', change.kind, 0, JOB_CHANGES.length - 1);
    requireInteger('retriedForMs', change.retriedForMs);
  }
}

function validateMove({ partition, hold, release, take }: DecodedJobCall): void {
  const { holderLengthMax, holdMsMax } = JOB_EXCHANGE_LIMITS;
  requireRange('the partition of a move', partition, 0, 0);
  const holder = (hold ?? release ?? take)?.holder;
  if (holder !== undefined) requireRange('the length of a holder', holder.length, 1, holderLengthMax);
  if (hold !== null) requireRange('the duration of a hold', hold.ms, 1, holdMsMax);
}

function validateJoin({ epoch, leaseMs, disconnectGraceMs, lostClaims, retention }: Body<'join'>): void {
  requireInteger('epoch', epoch);
  requireRange('leaseMs', leaseMs, LEASE_LIMITS.leaseMsMin, LEASE_LIMITS.leaseMsMax);
  requireRange('disconnectGraceMs', disconnectGraceMs, 0, LEASE_LIMITS.leaseMsMax);
  requireRange('the number of lost claims', lostClaims.length, 0, LOST_CLAIMS_MAX);
  if (retention === null) return;
  requireRange('keepFinishedMs', retention.keepFinishedMs, 0, Infinity);
  requireRange('keepFinishedCount', retention.keepFinishedCount, 0, Infinity);
}

function validateClaim({ number, count, maxBytes, perKeyMax, kinds }: Body<'claim'>): void {
  requireInteger('the number of a claim', number);
  requireRange('count', count, 0, JOB_LIMITS.batchSizeMax);
  requireInteger('maxBytes', maxBytes, 1);
  requireInteger('perKeyMax', perKeyMax, 1);
  requireRange('the number of kinds', kinds.length, 0, JOB_LIMITS.claimKindsMax);
  for (const kind of kinds) requireText('a kind', kind, JOB_LIMITS.kindBytesMax);
}

function validateSettlements(settlements: Body<'settle'>): void {
  requireRange('the number of settlements', settlements.length, 0, JOB_LIMITS.batchSizeMax);
  for (const { token, kind, error, retry, postpone } of settlements) {
    requireInteger('a token', token);
    requireRange('the kind of a settlement', kind, 0, JOB_SETTLEMENT_KINDS.length - 1);
    const name = JOB_SETTLEMENT_KINDS[kind];
    if (name === 'fail' && error === null) throw new ApiError('INVALID_REQUEST', 'a failure must have an error');
    if (name === 'retry' && retry === null) throw new ApiError('INVALID_REQUEST', 'a retry must have a delay');
    if (error !== null) validateError(error);
    if (postpone !== null) requireRange('delayMs', postpone.delayMs, 0, JOB_EXCHANGE_LIMITS.delayMsMax);
    if (retry === null) continue;
    requireRange('delayMs', retry.delayMs, 0, JOB_EXCHANGE_LIMITS.delayMsMax);
    requireInteger('attempt', retry.attempt, 1);
    if (retry.failures === null) continue;
    requireInteger('the count of failures', retry.failures.count);
    requireInteger('the time of the first failure', retry.failures.firstMs);
  }
}

function validateError({ code, text }: JobError): void {
  requireRange('the length of an error code', code.length, 0, JOB_EXCHANGE_LIMITS.errorCodeLengthMax);
  requireRange('the length of an error message', text.length, 0, JOB_LIMITS.errorLengthMax);
}

function validateProgress({ token, json }: Body<'progress'>): void {
  requireInteger('a token', token);
  requireRange('the length of progress', json.length, 1, JOB_LIMITS.progressLengthMax);
  try {
    JSON.parse(json);
  } catch {
    throw new ApiError('INVALID_REQUEST', 'progress must be JSON');
  }
}

function validateList({ order, state, kind, limit, afterId, afterOffset }: Body<'list'>): void {
  requireRange('order', order, 0, JOB_ORDERS.length - 1);
  requireRange('state', state, -1, JOB_STATES.length - 1);
  requireRange('limit', limit, 0, JOB_LIMITS.pageSizeMax);
  requireText('a kind', kind ?? '', JOB_LIMITS.kindBytesMax);
  requireText('a job id', afterId ?? '', JOB_LIMITS.idBytesMax);
  requireInteger('an offset', afterOffset, -1);
}

function requireInteger(what: string, value: number, min = 0): void {
  if (Number.isSafeInteger(value) && value >= min) return;
  throw new ApiError('INVALID_REQUEST', `${what} must be an integer of at least ${min}, got ${value}`);
}

function requireText(what: string, text: string, bytesMax: number): void {
  if (3 * text.length > bytesMax) requireRange(`the size of ${what} in bytes`, utf8(text).length, 0, bytesMax);
}
