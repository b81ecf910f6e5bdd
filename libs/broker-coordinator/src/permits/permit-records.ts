import { PermitHolderKey, PermitHolderValue, RatePermitKey, RatePermitValue, Reader } from '@trunkline/kafka-protocol';
import type { LimitDebt } from '@trunkline/kernel';
import { decodeValue, encodeKey, encodeValue } from '../record-format.js';
import type { RecordCodec, ShardRecord } from '../state-machine.js';

export interface RatePermitRecord {
  readonly kind: 'rate';
  readonly groupId: string;
  readonly name: string;
  readonly sequence: number;
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number;
}

/** The debt of a named limit. It replaces the earlier records of its group and name. */
export interface DebtRecord extends LimitDebt {
  readonly kind: 'debt';
  readonly groupId: string;
  readonly name: string;
}

export interface PermitHolderRecord {
  readonly kind: 'holder';
  readonly groupId: string;
  readonly holderId: string;
  readonly value: { readonly held: number; readonly sequence: number; readonly leaseMs: number } | null;
}

export type PermitRecord = RatePermitRecord | DebtRecord | PermitHolderRecord;

/** A debt is stored as a rate permit with this sequence, so that it survives a rollback to a release without debts. */
const DEBT_SEQUENCE = -1;

/** The format of `__trunkline_permits`. */
export const permitCodec: RecordCodec<PermitRecord> = { encode, decode };

function encode(record: PermitRecord): ShardRecord {
  if (record.kind === 'rate')
    return { key: encodeKey(RatePermitKey, record), value: encodeValue(RatePermitValue, record) };
  if (record.kind === 'debt') {
    const value = { expiresAtMs: Math.ceil(record.atMs + record.debtMs), changedAtMs: Math.floor(record.atMs) };
    return {
      key: encodeKey(RatePermitKey, { ...record, sequence: DEBT_SEQUENCE }),
      value: encodeValue(RatePermitValue, value),
    };
  }
  return {
    key: encodeKey(PermitHolderKey, record),
    value: record.value && encodeValue(PermitHolderValue, record.value),
  };
}

function decode({ key, value }: ShardRecord): PermitRecord | undefined {
  const reader = new Reader(key, 'permit key');
  const type = reader.int16();
  if (type === RatePermitKey.key && value !== null) {
    const { groupId, name, sequence } = RatePermitKey.read(reader, 0);
    const { expiresAtMs, changedAtMs } = decodeValue(RatePermitValue, value);
    if (Number(sequence) === DEBT_SEQUENCE)
      return { kind: 'debt', groupId, name, atMs: Number(changedAtMs), debtMs: Number(expiresAtMs - changedAtMs) };
    return { kind: 'rate', groupId, name, sequence: Number(sequence), expiresAtMs: Number(expiresAtMs) };
  }
  if (type !== PermitHolderKey.key) return undefined;
  const { groupId, holderId } = PermitHolderKey.read(reader, 0);
  const body = value && decodeValue(PermitHolderValue, value);
  return { kind: 'holder', groupId, holderId, value: body && { ...body, sequence: Number(body.sequence) } };
}
