import { setTimeout as sleep } from 'node:timers/promises';

/** A message of the load. Send it with its `key`, within which the ids rise. */
export interface Item {
  readonly id: number;
  readonly key: string;
}

/** The ids that a handler got wrong. */
export interface Audit {
  readonly missing: readonly number[];
  readonly repeated: readonly number[];
  readonly reordered: readonly number[];
}

export const EXACTLY_ONCE: Audit = { missing: [], repeated: [], reordered: [] };

/** Long enough for runs to be in progress whenever an instance starts or stops. */
const RUN_MS = 15;

/** Records what the instances of all versions send and handle, under labels that the test chooses. */
export class Ledger {
  readonly #sent: (Item & { readonly label: string })[] = [];
  readonly #handled: (Item & { readonly label: string })[] = [];

  /** Records an item once its send is acknowledged. */
  async send(label: string, item: Item, sending: Promise<unknown>): Promise<void> {
    await sending;
    this.#sent.push({ ...item, label });
  }

  /** A handler that is not idempotent, and ignores its signal. */
  handler(label: string): (item: Item) => Promise<void> {
    return async (item) => {
      await sleep(RUN_MS);
      this.#handled.push({ ...item, label });
    };
  }

  sent(label: string): number[] {
    return this.#sent.filter((each) => each.label === label).map(({ id }) => id);
  }

  handled(label: string): number[] {
    return this.#handled.filter((each) => each.label === label).map(({ id }) => id);
  }

  /** Compares a handler's runs with the expected ids. Throws if there are none, because that would prove nothing. */
  audit(label: string, expected: readonly number[] = this.sent(label)): Audit {
    if (expected.length === 0) throw new Error(`nothing was sent for ${label}`);
    const seen = new Set<number>();
    const latest = new Map<string, number>();
    const repeated: number[] = [];
    const reordered: number[] = [];
    for (const { id, key } of this.#handled.filter((each) => each.label === label)) {
      if (seen.has(id)) repeated.push(id);
      else if (id < (latest.get(key) ?? id)) reordered.push(id);
      else latest.set(key, id);
      seen.add(id);
    }
    return { missing: expected.filter((id) => !seen.has(id)), repeated, reordered };
  }
}
