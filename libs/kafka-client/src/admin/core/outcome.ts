import { KafkaError } from '../../error.js';

/** The result of one item of a call. Narrow it by `ok`. */
export type Outcome<T> =
  | { readonly ok: true; readonly value: T; readonly error?: undefined }
  | { readonly ok: false; readonly error: KafkaError; readonly value?: undefined };

/** Identifies and displays keys of one kind. Two keys denote the same item if their IDs are equal. */
export interface KeyKind<Key> {
  id(key: Key): string | number;
  /** The key as it appears in error messages: `topic orders`. */
  text(key: Key): string;
}

/**
 * The result of every item of a call, by key and in call order. Keys are compared by value, so `get({ topic: 'orders',
 * partition: 3 })` finds the partition.
 *
 * A failed item does not make the call reject. `value`, `values` and `check` throw its KafkaError.
 */
export class Outcomes<Key, T> implements Iterable<readonly [key: Key, outcome: Outcome<T>]> {
  readonly #byId = new Map<string | number, readonly [Key, Outcome<T>]>();
  readonly #kind: KeyKind<Key>;

  constructor(kind: KeyKind<Key>, entries: Iterable<readonly [Key, Outcome<T>]>) {
    this.#kind = kind;
    for (const entry of entries) this.#byId.set(kind.id(entry[0]), entry);
  }

  get size(): number {
    return this.#byId.size;
  }

  /** Returns undefined if the item was not part of the call. */
  get(key: Key): Outcome<T> | undefined {
    return this.#byId.get(this.#kind.id(key))?.[1];
  }

  /** Returns the item's value. Throws its error if it failed, and MISUSE if it was not part of the call. */
  value(key: Key): T {
    const outcome = this.get(key);
    if (outcome === undefined) {
      throw new KafkaError('MISUSE', 'this item was not part of the call', { about: this.#kind.text(key) });
    }
    if (!outcome.ok) throw outcome.error;
    return outcome.value;
  }

  /** Returns the values in order, or throws the first error. */
  values(): T[] {
    return [...this.#byId.values()].map(([key]) => this.value(key));
  }

  keys(): Key[] {
    return [...this.#byId.values()].map(([key]) => key);
  }

  /** The failed items and their errors. */
  get failures(): readonly (readonly [key: Key, error: KafkaError])[] {
    const failed: [Key, KafkaError][] = [];
    for (const [key, outcome] of this.#byId.values()) if (!outcome.ok) failed.push([key, outcome.error]);
    return failed;
  }

  /** Throws the first error, or returns `this` if every item succeeded. */
  check(): this {
    const [first] = this.failures;
    if (first !== undefined) throw first[1];
    return this;
  }

  /** Maps each value. An exception thrown by `change` becomes that item's error. */
  map<U>(change: (value: T, key: Key) => U): Outcomes<Key, U> {
    return new Outcomes(
      this.#kind,
      [...this.#byId.values()].map(([key, outcome]) => [
        key,
        outcome.ok ? attempt(() => change(outcome.value, key)) : outcome,
      ]),
    );
  }

  [Symbol.iterator](): IterableIterator<readonly [Key, Outcome<T>]> {
    return this.#byId.values();
  }
}

export function succeeded<T>(value: T): Outcome<T> {
  return { ok: true, value };
}

export function failed(error: KafkaError): Outcome<never> {
  return { ok: false, error };
}

/** Captures a function's result, or its exception as a KafkaError. */
export function attempt<T>(compute: () => T): Outcome<T> {
  try {
    return succeeded(compute());
  } catch (reason) {
    return failed(KafkaError.from(reason, 'PROTOCOL_VIOLATION'));
  }
}
