import type { ChangeTracker } from './change-tracker.js';

/** A map that remembers which of its entries the journal does not have in their current state. */
export class JournaledMap<Key, Value> {
  /** An estimate of the memory that the entries need. */
  sizeBytes = 0;
  readonly #entries = new Map<Key, Value>();
  readonly #changed = new Set<Key>();

  constructor(
    private readonly changes: ChangeTracker,
    private readonly sizeOf: (value: Value) => number = () => 0,
  ) {}

  get entries(): ReadonlyMap<Key, Value> {
    return this.#entries;
  }

  get(key: Key): Value | undefined {
    return this.#entries.size === 0 ? undefined : this.#entries.get(key);
  }

  /** `undefined` deletes the entry. */
  set(key: Key, value: Value | undefined): void {
    if (value === undefined && this.get(key) === undefined) return;
    this.load(key, value);
    this.changed(key);
  }

  /** Like `set`, for a replay. */
  load(key: Key, value: Value | undefined): void {
    const previous = this.#entries.get(key);
    if (previous !== undefined) this.sizeBytes -= this.sizeOf(previous);
    if (value === undefined) return void this.#entries.delete(key);
    this.#entries.set(key, value);
    this.sizeBytes += this.sizeOf(value);
  }

  /** Must follow each change within a value. */
  changed(key: Key): void {
    if (!this.changes.isEnabled) return;
    this.#changed.add(key);
    this.changes.countersChanged();
  }

  /** The caller must journal all of them. */
  takeChanged(): Key[] {
    if (this.#changed.size === 0) return [];
    const keys = Array.from(this.#changed);
    this.#changed.clear();
    return keys;
  }
}
