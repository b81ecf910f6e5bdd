/** Detaching any buffer makes V8 check all typed arrays for it, so it is worth doing only for a large backlog. */
const RELEASED_BYTES_MIN = 1024 * 1024;

/**
 * Frees the buffer of an array that has been replaced, where the runtime can. Otherwise it would stay until a full
 * garbage collection, which a heap without objects for its jobs rarely needs.
 */
export function release({ buffer }: ArrayBufferView): void {
  if (buffer.byteLength >= RELEASED_BYTES_MIN) (buffer as { transfer?(length: number): unknown }).transfer?.(0);
}
