import { type Transaction, mayBeVisible } from './ledger.js';
import type { VisibleRecord } from './stored-log.js';

/** One send to a compacted partition. A null value is a tombstone. */
export interface TableWrite {
  readonly key: string;
  readonly value: string | null;
  readonly transaction: Transaction | undefined;
  /** Undefined unless the send was acknowledged. */
  offset: number | undefined;
}

/** The value of each key that is not deleted. */
export type Table = ReadonlyMap<string, string>;

export function tableOf(records: readonly VisibleRecord[]): Table {
  const table = new Map<string, string>();
  for (const { key, value } of records) {
    if (value === null) table.delete(key!);
    else table.set(key!, value);
  }
  return table;
}

/** The writes to one compacted partition, from which the possible final values of each key follow. */
export class TableHistory {
  readonly #writes = new Map<string, TableWrite[]>();

  get keys(): Iterable<string> {
    return this.#writes.keys();
  }

  add(write: TableWrite): void {
    this.#writes.set(write.key, [...(this.#writes.get(write.key) ?? []), write]);
  }

  /** The latest write of a key that is certain to be visible. */
  latest(key: string): TableWrite | undefined {
    return (this.#writes.get(key) ?? [])
      .filter(
        ({ offset, transaction }) => offset !== undefined && (transaction?.outcome ?? 'committed') === 'committed',
      )
      .toSorted((left, right) => left.offset! - right.offset!)
      .at(-1);
  }

  /** Checks that each key has its latest acknowledged value, or that of a later write with an unknown outcome. */
  check(owner: string, table: Table): string[] {
    const violations: string[] = [];
    for (const [key, writes] of this.#writes) {
      const latest = this.latest(key);
      const value = table.get(key) ?? null;
      const mayBeLater = ({ offset = Infinity, transaction }: TableWrite): boolean =>
        offset > (latest?.offset ?? -1) && (transaction === undefined || mayBeVisible(transaction));
      if (value === (latest?.value ?? null) || writes.some((write) => write.value === value && mayBeLater(write)))
        continue;
      const expected = latest === undefined ? 'no write' : `${JSON.stringify(latest.value)} at ${latest.offset}`;
      violations.push(`${owner} has ${JSON.stringify(value)} for key ${key}, but ${expected} was acknowledged`);
    }
    return violations;
  }
}
