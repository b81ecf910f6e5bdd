import { TrunklineError } from '../errors/error.js';

/** What is stored of a call's requests and replies. */
export type CallRecord = 'payloads' | 'headers' | false;

/** Validates the `record` option of a call or a bus. */
export function checkedRecord(subject: string, record: unknown): CallRecord | undefined {
  if (record === undefined || record === 'payloads' || record === 'headers' || record === false) return record;
  const detail = `${subject}: record must be 'payloads', 'headers' or false, got ${JSON.stringify(record)}`;
  throw new TrunklineError('MISUSE', detail);
}
