import type { ReactNode } from 'react';
import { formatCount } from './format.js';

interface BreakdownProps {
  readonly shares: readonly { readonly name: string; readonly count: number }[];
  readonly total?: number;
}

/** Counts by name, with a last line for the rest, so that they add up to `total`. */
export function Breakdown({ shares, total = 0 }: BreakdownProps): ReactNode {
  const rest = shares.reduce((left, { count }) => left - count, total);
  return (
    <ul className="breakdown">
      {shares.map(({ name, count }, index) => (
        <li key={index}>
          <strong>{formatCount(count)}</strong> × <bdi>{name}</bdi>
        </li>
      ))}
      {rest > 0 && (
        <li>
          <strong>{formatCount(rest)}</strong> more
        </li>
      )}
    </ul>
  );
}
