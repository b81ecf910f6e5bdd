import { utf8 } from '@trunkline/kernel';

/** Numbers the names that rows refer to, such as kinds. The name `''` is always 0. */
export class Names {
  readonly #names: string[] = [''];
  readonly #bytes: Uint8Array[] = [new Uint8Array(0)];
  readonly #uses: number[] = [0];
  readonly #numbers = new Map<string, number>([['', 0]]);
  readonly #unused: number[] = [];

  get size(): number {
    return this.#numbers.size;
  }

  nameOf(number: number): string {
    return this.#names[number]!;
  }

  /** The UTF-8 of a name, which each image of a job has. */
  bytesOf(number: number): Uint8Array {
    return this.#bytes[number]!;
  }

  /** Undefined if no job has it. */
  find(name: string): number | undefined {
    return this.#numbers.get(name);
  }

  acquire(name: string): number {
    if (name === '') return 0;
    let number = this.#numbers.get(name);
    if (number === undefined) {
      number = this.#unused.pop() ?? this.#names.length;
      this.#numbers.set(name, number);
      this.#names[number] = name;
      this.#bytes[number] = new Uint8Array(utf8(name));
    }
    this.#uses[number] = (this.#uses[number] ?? 0) + 1;
    return number;
  }

  release(number: number): void {
    if (number === 0 || --this.#uses[number]! > 0) return;
    this.#numbers.delete(this.nameOf(number));
    this.#unused.push(number);
  }
}
