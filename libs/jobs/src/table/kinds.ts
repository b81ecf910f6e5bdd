/** Numbers the kinds that jobs have. The default kind `''` is always 0. */
export class Kinds {
  readonly #names: string[] = [''];
  readonly #uses: number[] = [0];
  readonly #numbers = new Map<string, number>([['', 0]]);
  readonly #unused: number[] = [];

  get size(): number {
    return this.#numbers.size;
  }

  nameOf(kind: number): string {
    return this.#names[kind]!;
  }

  /** Undefined if no job has it. */
  find(name: string): number | undefined {
    return this.#numbers.get(name);
  }

  acquire(name: string): number {
    if (name === '') return 0;
    let kind = this.#numbers.get(name);
    if (kind === undefined) {
      kind = this.#unused.pop() ?? this.#names.length;
      this.#numbers.set(name, kind);
      this.#names[kind] = name;
    }
    this.#uses[kind] = (this.#uses[kind] ?? 0) + 1;
    return kind;
  }

  release(kind: number): void {
    if (kind === 0 || --this.#uses[kind]! > 0) return;
    this.#numbers.delete(this.nameOf(kind));
    this.#unused.push(kind);
  }
}
