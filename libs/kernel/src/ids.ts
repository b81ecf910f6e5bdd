declare const brand: unique symbol;

/** A nominal type that exists only at compile time, so that an offset cannot be passed where a node id is expected. */
export type Brand<Value, Name extends string> = Value & { readonly [brand]: Name };

/** A record's position in its partition, counted from 0. An int64 on the wire, a checked safe integer in memory. */
export type Offset = Brand<number, 'Offset'>;

/** A leader epoch. int32; -1 means none. */
export type Epoch = Brand<number, 'Epoch'>;

/** A broker's or controller's id. int32, 0 and up; -1 means none. */
export type NodeId = Brand<number, 'NodeId'>;

/** 16 bytes in Kafka's text form: URL-safe base64, 22 characters, no padding. */
export type Uuid = Brand<string, 'Uuid'>;

/** The zero id: "no topic id" on the wire. */
export const ZERO_UUID = 'AAAAAAAAAAAAAAAAAAAAAA' as Uuid;

/** Creates an offset, which may be a negative sentinel. Throws a RangeError if `value` is not a safe integer. */
export function offset(value: number): Offset {
  if (!Number.isSafeInteger(value)) throw new RangeError(`offset ${value} is not a safe integer`);
  return value as Offset;
}

/** Creates an epoch. Throws a RangeError outside int32. */
export function epoch(value: number): Epoch {
  if (!isInt32(value)) throw new RangeError(`epoch ${value} is not an int32`);
  return value as Epoch;
}

/** Creates a node id. Throws a RangeError outside int32. */
export function nodeId(value: number): NodeId {
  if (!isInt32(value)) throw new RangeError(`node id ${value} is not an int32`);
  return value as NodeId;
}

function isInt32(value: number): boolean {
  return (value | 0) === value;
}
