import { ChevronRight, ChevronsLeft } from 'lucide-react';
import type { ReactNode } from 'react';
import { Button } from '../ui/index.js';

interface PagerProps {
  readonly labels: readonly [first: string, next: string];
  /** Empty on the first page. */
  readonly cursor: string;
  /** Undefined on the last page. */
  readonly next: string | undefined;
  readonly onChange: (cursor: string) => void;
}

/** The buttons of a list that the server pages. It is absent if there is only one page. */
export function Pager({ labels, cursor, next, onChange }: PagerProps): ReactNode {
  if (cursor === '' && next === undefined) return undefined;
  return (
    <div className="pager">
      <Button small icon={ChevronsLeft} disabled={cursor === ''} onClick={() => onChange('')}>
        {labels[0]}
      </Button>
      <Button small icon={ChevronRight} disabled={next === undefined} onClick={() => onChange(next ?? '')}>
        {labels[1]}
      </Button>
    </div>
  );
}
