/** The headers of a received message, with the methods of the NATS client's `MsgHdrs`. */
export class NatsHeaders implements Iterable<[string, string[]]> {
  readonly #values = new Map<string, string[]>();

  /** Each header is also a property, as it is for a handler without `replaces`. */
  constructor(headers: Record<string, unknown>) {
    for (const [name, value] of Object.entries(headers)) {
      this.#values.set(name, [value].flat().map(String));
      if (!(name in this)) Reflect.set(this, name, value);
    }
  }

  /** The first value, or the empty string. */
  get(name: string, match?: Match): string {
    return this.values(name, match)[0] ?? '';
  }

  last(name: string, match?: Match): string {
    return this.values(name, match).at(-1) ?? '';
  }

  values(name: string, match?: Match): string[] {
    return this.#namesLike(name, match).flatMap((each) => this.#values.get(each) ?? []);
  }

  has(name: string, match?: Match): boolean {
    return this.#namesLike(name, match).length > 0;
  }

  keys(): string[] {
    return [...this.#values.keys()];
  }

  set(name: string, value: string, match?: Match): void {
    this.delete(name, match);
    this.append(name, value);
  }

  append(name: string, value: string): void {
    this.#values.set(name, [...this.values(name), value]);
  }

  delete(name: string, match?: Match): void {
    for (const each of this.#namesLike(name, match)) this.#values.delete(each);
  }

  [Symbol.iterator](): Iterator<[string, string[]]> {
    return this.#values.entries();
  }

  #namesLike(name: string, match: Match = 'exact'): string[] {
    const isExact = match === 'exact' || match === 0;
    return this.keys().filter((each) => (isExact ? each === name : each.toLowerCase() === name.toLowerCase()));
  }
}

/** A member of the NATS client's `Match`: a number in version 2, and a string in version 3. */
type Match = string | number;
