import { PermitHolderKey, PermitHolderValue, RatePermitKey, RatePermitValue, Reader } from '@trunkline/kafka-protocol';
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

export interface PermitHolderRecord {
  readonly kind: 'holder';
  readonly groupId: string;
  readonly holderId: string;
  readonly value: { readonly held: number; readonly sequence: number; readonly leaseMs: number } | null;
}

export type PermitRecord = RatePermitRecord | PermitHolderRecord;

/** The format of `__trunkline_permits`. */
export const permitCodec: RecordCodec<PermitRecord> = { encode, decode };

function encode(record: PermitRecord): ShardRecord {
  if (record.kind === 'rate')
    return { key: encodeKey(RatePermitKey, record), value: encodeValue(RatePermitValue, record) };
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
    const { expiresAtMs } = decodeValue(RatePermitValue, value);
    return { kind: 'rate', groupId, name, sequence: Number(sequence), expiresAtMs: Number(expiresAtMs) };
  }
  if (type !== PermitHolderKey.key) return undefined;
  const { groupId, holderId } = PermitHolderKey.read(reader, 0);
  const body = value && decodeValue(PermitHolderValue, value);
  return { kind: 'holder', groupId, holderId, value: body && { ...body, sequence: Number(body.sequence) } };
}
