import type { Delivery } from '@trunkline/bus/engine';

/** The number of messages and their bytes. */
export interface Usage {
  count: number;
  bytes: number;
}

/** Knows the latest value of each key of a compacted partition. Messages without a key are never obsolete. */
export class KeyIndex {
  /** Superseded messages and tombstones that the partition still holds. */
  readonly obsolete: Usage = { count: 0, bytes: 0 };
  readonly #latest = new Map<string, Delivery>();

  /** The latest value of a key. Undefined if it has none, or was deleted. */
  get(key: Uint8Array | null | undefined): Delivery | undefined {
    return key === null || key === undefined ? undefined : this.#latest.get(idOf(key));
  }

  add(message: Delivery): void {
    if (message.key === null) return;
    const id = idOf(message.key);
    const before = this.#latest.get(id);
    if (before !== undefined) this.#count(before, 1);
    if (message.value !== null) return void this.#latest.set(id, message);
    this.#latest.delete(id);
    this.#count(message, 1);
  }

  /** Returns the messages without the obsolete ones before `offset`. */
  compact(messages: readonly Delivery[], offset: number): Delivery[] {
    return messages.filter((message) => {
      if (message.offset >= offset || message.key === null || this.get(message.key) === message) return true;
      this.#count(message, -1);
      return false;
    });
  }

  #count(message: Delivery, sign: 1 | -1): void {
    this.obsolete.count += sign;
    this.obsolete.bytes += sign * sizeOf(message);
  }
}

export function sizeOf({ key, value }: { key?: Uint8Array | null; value: Uint8Array | null }): number {
  return (key?.byteLength ?? 0) + (value?.byteLength ?? 0);
}

function idOf(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.byteLength).toString('latin1');
}
