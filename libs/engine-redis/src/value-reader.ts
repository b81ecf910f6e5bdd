import { invariant } from '@trunkline/kernel';

/** Reads MessagePack strings, integers and arrays as Lua's `cmsgpack` writes them, without copying. */
export class ValueReader {
  #at: number;

  constructor(
    readonly bytes: Buffer,
    at = 0,
  ) {
    this.#at = at;
  }

  /** Whether the next value is a non-negative integer. */
  get isAtInteger(): boolean {
    const head = this.bytes[this.#at]!;
    return head < 0x80 || (head >= 0xcc && head <= 0xcf);
  }

  /** Reads a non-negative integer. */
  integer(): number {
    const head = this.#uint(1);
    return head < 0x80 ? head : this.#uint(1 << (head - 0xcc));
  }

  string(): Buffer {
    return this.bytes.subarray(this.#pass(), this.#at);
  }

  /** Skips a string, and returns its length. */
  skip(): number {
    const from = this.#pass();
    return this.#at - from;
  }

  /** Reads a string as UTF-8. If it equals the ASCII text `likely`, that is returned without decoding. */
  text(likely = ''): string {
    const { bytes } = this;
    const from = this.#pass();
    let isSame = likely.length === this.#at - from;
    for (let index = 0; isSame && index < likely.length; index++) {
      isSame = bytes[from + index]! < 0x80 && bytes[from + index] === likely.charCodeAt(index);
    }
    return isSame ? likely : bytes.toString('utf8', from, this.#at);
  }

  /** Reads the length of an array. */
  count(): number {
    const head = this.#uint(1);
    return head < 0xa0 ? head & 0x0f : this.#uint(2 ** (head - 0xdb));
  }

  /** Moves past a string, and returns its start. */
  #pass(): number {
    const head = this.#uint(1);
    const length = head < 0xc0 ? head & 0x1f : this.#uint(1 << (head - 0xd9));
    const from = this.#at;
    this.#at += length;
    invariant(this.#at <= this.bytes.length, 'a string ends within its batch');
    return from;
  }

  #uint(bytes: number): number {
    let value = 0;
    for (let end = this.#at + bytes; this.#at < end; this.#at++) value = value * 256 + this.bytes[this.#at]!;
    return value;
  }
}
