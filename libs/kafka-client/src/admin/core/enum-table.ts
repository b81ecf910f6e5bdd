import { KafkaError } from '../../error.js';

/** Maps between the names and the wire codes of a Kafka enum. */
export interface EnumTable<Name extends string> {
  readonly all: readonly Name[];
  /** Throws MISUSE for an unknown name. */
  readonly codeOf: (name: Name) => number;
  /** Returns `unknown` for a code that is newer than this table. */
  readonly nameOf: (number: number) => Name | 'unknown';
}

export function enumTable<const Table extends Readonly<Record<string, number>>>(
  label: string,
  table: Table,
): EnumTable<Extract<keyof Table, string>> {
  type Name = Extract<keyof Table, string>;
  const all = Object.keys(table) as Name[];
  const byNumber = new Map(all.map((name) => [table[name]!, name]));
  return {
    all,
    codeOf: (name) => {
      if (Object.hasOwn(table, name)) return table[name]!;
      throw new KafkaError('MISUSE', `${label} must be one of ${all.join(', ')}, got ${String(name)}`);
    },
    nameOf: (number) => byNumber.get(number) ?? 'unknown',
  };
}
