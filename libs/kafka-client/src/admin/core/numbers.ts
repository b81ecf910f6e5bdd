import { ZERO_UUID, type Uuid } from '@trunkline/kernel';
import { KafkaError } from '../../error.js';

/** Converts an int64 to a number. Throws PROTOCOL_VIOLATION above 2^53 - 1, which no correct broker reaches. */
export function toSafeInteger(value: bigint, label: string): number {
  const number = Number(value);
  if (Number.isSafeInteger(number)) return number;
  throw new KafkaError('PROTOCOL_VIOLATION', `${label} ${value} exceeds 2^53 - 1`);
}

/** Like {@link toSafeInteger}, but returns undefined for a negative value. */
export function toOptionalInteger(value: bigint, label: string): number | undefined {
  return value < 0n ? undefined : toSafeInteger(value, label);
}

/** Returns undefined for a negative epoch, ID or count. */
export function unlessNegative(value: number): number | undefined {
  return value < 0 ? undefined : value;
}

/** Returns undefined for the zero topic ID, which older brokers send. */
export function unlessZeroId(id: Uuid): Uuid | undefined {
  return id === ZERO_UUID ? undefined : id;
}

/** The value of an item that succeeds without a result. */
export function noValue(): void {}
