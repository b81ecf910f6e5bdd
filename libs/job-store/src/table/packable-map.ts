import { NumberMap } from '@trunkline/kernel';
import { SlotBytes } from './slot-bytes.js';

export interface Packing<Value> {
  pack(value: Value): Uint8Array;
  unpack(bytes: Uint8Array, slot: number): Value;
}

/** An object for any slot. One that is not in use can be packed into bytes, which take less memory and no heap. */
export class PackableMap<Value extends { chargedBytes: number }> {
  /** An estimate of the heap that the objects take. */
  heapBytes = 0;
  readonly #objects = new NumberMap<Value>();
  readonly #packed = new SlotBytes();
  #packing: Packing<Value> | undefined;

  constructor(private readonly sizeOf: (value: Value) => number) {}

  get sizeBytes(): number {
    return this.heapBytes + this.#packed.sizeBytes;
  }

  /** Unpacks the value if necessary, so that the caller may change it. */
  get(slot: number): Value | undefined {
    const object = this.#objects.get(slot);
    if (object !== undefined) return object;
    const value = this.#decode(slot);
    if (value === undefined) return undefined;
    this.#packed.delete(slot);
    this.add(slot, value);
    return value;
  }

  /** Leaves a packed value packed. A scan must use this, or it would bring every value back to the heap. */
  peek(slot: number): Readonly<Value> | undefined {
    return this.#objects.get(slot) ?? this.#decode(slot);
  }

  /** Undefined if the value is packed. */
  ifUnpacked(slot: number): Value | undefined {
    return this.#objects.get(slot);
  }

  unpackedSlots(): number[] {
    return this.#objects.keys();
  }

  /** The slot must have no value. */
  add(slot: number, value: Value): void {
    this.#objects.set(slot, value);
    this.charge(value);
  }

  /** Must follow each change of a value's size. */
  charge(value: Value): void {
    const bytes = this.sizeOf(value);
    this.heapBytes += bytes - value.chargedBytes;
    value.chargedBytes = bytes;
  }

  delete(slot: number): void {
    const object = this.#objects.get(slot);
    if (object === undefined) return this.#packed.delete(slot);
    this.heapBytes -= object.chargedBytes;
    this.#objects.delete(slot);
  }

  /** Later changes to the slot's former object are lost. Every call must pass the same `packing`. */
  pack(slot: number, packing: Packing<Value>): void {
    const object = this.#objects.get(slot);
    if (object === undefined) return;
    this.#packing = packing;
    this.delete(slot);
    this.#packed.add(slot, packing.pack(object));
  }

  #decode(slot: number): Value | undefined {
    const bytes = this.#packed.get(slot);
    return bytes && this.#packing!.unpack(bytes, slot);
  }
}
