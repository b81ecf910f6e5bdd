import type { Delivery } from '../core/engine.js';

/** The heap that a waiting message takes besides its bytes: its delivery, its dispatcher's entry, and their views. */
export const MESSAGE_OVERHEAD_BYTES = 768;
/** The same for each header in a `Map`. */
const HEADER_OVERHEAD_BYTES = 224;

/** The size of the key and the value. */
export function payloadBytesOf({ key, value }: Delivery): number {
  return (value?.byteLength ?? 0) + (key?.byteLength ?? 0);
}

/** An estimate of all the memory that a waiting message occupies once it is detached. */
export function memoryBytesOf(delivery: Delivery): number {
  const { headers } = delivery;
  const { encodedBytes } = headers;
  let bytes = MESSAGE_OVERHEAD_BYTES + payloadBytesOf(delivery);
  if (encodedBytes !== undefined) return bytes + encodedBytes;
  headers.forEach((value, name) => (bytes += HEADER_OVERHEAD_BYTES + name.length + value.byteLength));
  return bytes;
}

/**
 * Replaces a delivery's views of the response in which it arrived with copies, so that it does not retain that response.
 * It works in place, because the delivery pipeline refers to the same delivery and headers.
 */
export function detach(delivery: Delivery): void {
  const { key, value, headers } = delivery;
  if (key !== null) Reflect.set(delivery, 'key', ownBytes(key));
  if (value !== null) Reflect.set(delivery, 'value', ownBytes(value));
  if (headers.detach !== undefined) headers.detach();
  else if (headers instanceof Map) headers.forEach((bytes: Uint8Array, name) => headers.set(name, ownBytes(bytes)));
}

/** Copies a delivery, so that it does not retain the response from which it was read. */
export function copyDelivery(delivery: Delivery): Delivery {
  const { key, value, headers } = delivery;
  headers.detach?.();
  return {
    ...delivery,
    key: key && copyBytes(key),
    value: value && copyBytes(value),
    headers: headers.detach ? headers : new Map([...headers].map(([name, bytes]) => [name, copyBytes(bytes)])),
  };
}

function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes.byteLength === bytes.buffer.byteLength ? bytes : copyBytes(bytes);
}

/** A `Buffer` stays a `Buffer`, whose own `slice` does not copy. */
function copyBytes(bytes: Uint8Array): Uint8Array {
  return Uint8Array.prototype.slice.call(bytes);
}
