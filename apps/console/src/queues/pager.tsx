import type { ReactNode } from 'react';
import { Button } from '../ui/index.js';

interface PagerProps<Position> {
  /** Where each button leads, or false if it is disabled. */
  readonly pages: readonly (readonly [label: string, position: Position | false])[];
  readonly summary?: string | false;
  readonly onChange: (position: Position) => void;
}

/** The buttons of a list that the server pages. It is absent if there is only one page. */
export function Pager<Position>({ pages, summary, onChange }: PagerProps<Position>): ReactNode {
  if (pages.every(([, position]) => position === false)) return undefined;
  return (
    <div className="pager">
      {summary && <span className="muted small">{summary}</span>}
      {pages.map(([label, position]) => (
        <Button
          key={label}
          small
          disabled={position === false}
          onClick={() => position !== false && onChange(position)}
        >
          {label}
        </Button>
      ))}
    </div>
  );
}
