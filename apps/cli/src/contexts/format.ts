import type { Contexts } from '../core/context-file.js';
import type { TableView } from '../core/table.js';
import { withoutCredentials } from '../core/target.js';

/** A context without its password. */
export interface ContextView {
  readonly name: string;
  readonly isCurrent: boolean;
  readonly brokers: readonly string[];
  readonly isSecured: boolean;
  readonly username: string | undefined;
}

export function toContextViews({ current, contexts }: Contexts): readonly ContextView[] {
  return Object.entries(contexts).map(([name, { brokers, tls, sasl }]) => {
    const isSecured = tls !== undefined || brokers.some((broker) => broker.startsWith('rediss:'));
    const shown = brokers.map(withoutCredentials);
    return { name, isCurrent: name === current, brokers: shown, isSecured, username: sasl?.username };
  });
}

export function contextsTable(contexts: readonly ContextView[]): TableView {
  return {
    head: ['current', 'name', 'brokers', 'tls', 'user'],
    rows: contexts.map(({ name, isCurrent, brokers, isSecured, username }) => {
      return [isCurrent ? '*' : '', name, brokers.join(','), isSecured ? 'yes' : 'no', username];
    }),
    empty: 'no contexts; create one with "trunkline context set NAME --brokers HOST:PORT"',
  };
}
