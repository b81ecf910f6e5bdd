import type { ReactNode } from 'react';
import type { WorkerView } from '../../../../libs/console/src/queues/api-types.js';
import { Notice, plural, withLocalTimes } from '../ui/index.js';

/** Open breakers, and what else the workers report in their health, such as kinds that they do not handle. */
export function WorkerNotices({ workers }: { readonly workers: readonly WorkerView[] }): ReactNode {
  const tripped = workers.filter(({ breaker = 'closed' }) => breaker !== 'closed');
  const among = (count: number): string => `${count} of ${plural(workers.length, 'worker')}`;
  return (
    <>
      {tripped.length > 0 && (
        <Notice tone="danger" title={`The circuit breaker is open in ${among(tripped.length)}`}>
          <span className="wrap">{tripped[0]?.reason}</span>
        </Notice>
      )}
      {[...new Set(workers.flatMap(({ notice }) => notice ?? []))].map((notice) => (
        <Notice
          key={notice}
          tone="warning"
          title={`A notice from ${among(workers.filter((each) => each.notice === notice).length)}`}
        >
          <span className="wrap">{withLocalTimes(notice)}</span>
        </Notice>
      ))}
    </>
  );
}
