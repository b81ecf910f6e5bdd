import { concatBytes } from '@trunkline/kernel';
import { type Decoded, type Encodable, Reader, type RecordMessage, Writer } from '@trunkline/kafka-protocol';

// Kafka's format of coordinator records: a key is an int16 type and a body; a value is an int16 version and a body.

const writer = new Writer();

export function encodeKey<M extends RecordMessage>(message: M, body: Encodable<M>): Uint8Array {
  return encode(message, message.key, 0, body);
}

export function encodeValue<M extends RecordMessage>(message: M, body: Encodable<M>, version = 0): Uint8Array {
  return encode(message, version, version, body);
}

export function decodeValue<M extends RecordMessage>(message: M, bytes: Uint8Array): Decoded<M> {
  const reader = new Reader(bytes, message.name);
  return message.read(reader, reader.int16()) as Decoded<M>;
}

function encode<M extends RecordMessage>(message: M, prefix: number, version: number, body: Encodable<M>): Uint8Array {
  writer.begin();
  writer.int16(prefix);
  (message.write as (to: Writer, version: number, value: Encodable<M>) => void)(writer, version, body);
  return concatBytes(writer.finish());
}
