import { type ReactNode, useState } from 'react';
import type { JobOutputPage, JobView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import {
  Button,
  Card,
  type Column,
  DataTable,
  Loaded,
  formatCount,
  Masked,
  RevealButton,
  hasSecrets,
} from '../ui/index.js';

const PAGE_SIZE = 25;
const FOLLOW_MS = 1_000;

type Row = JobOutputPage['items'][number] & { readonly number: number };

const COLUMNS: readonly Column<Row>[] = [
  { id: 'number', header: 'Item', width: 80, cell: ({ number }) => formatCount(number) },
  { id: 'attempt', header: 'Attempt', width: 80, cell: ({ attempt }) => attempt },
  {
    id: 'value',
    header: 'Value',
    cell: ({ payload }) =>
      'text' in payload && (
        <span className="mono job-name">
          {payload.format === 'hex' && '0x'}
          <Masked json={payload.text} />
          {payload.isTruncated && '…'}
          {hasSecrets(payload.text) && <RevealButton />}
        </span>
      ),
  },
];

/** Follows the latest output of a job until the user pages back. The card is absent while there is none. */
export function JobOutput({ queue, job }: { readonly queue: string; readonly job: JobView }): ReactNode {
  const [from, setFrom] = useState<number>();
  const { finishedAtMs } = job.times;
  const isFollowing = from === undefined && finishedAtMs === undefined;
  // `finishedAtMs` makes it load the last items once more when the job finishes.
  const query = useApi<JobOutputPage>(path`/queues/${queue}/job-output`, {
    params: { id: job.id, from, version: finishedAtMs },
    refreshMs: isFollowing && FOLLOW_MS,
    keepPrevious: true,
  });
  if (query.error === null && (query.data?.total ?? 0) === 0) return undefined;
  return (
    <Card title="Output" description={isFollowing && 'New items appear as the job emits them.'} flush>
      <Loaded query={query}>
        {({ from: start, total, items }) => {
          const end = start + items.length;
          const button = (label: string, isDisabled: boolean, next: number | undefined): ReactNode => (
            <Button small disabled={isDisabled} onClick={() => setFrom(next)}>
              {label}
            </Button>
          );
          return (
            <>
              <DataTable
                label="Output"
                rows={items.map((item, at) => ({ ...item, number: start + at + 1 }))}
                columns={COLUMNS}
                rowKey={({ number }) => String(number)}
                pageSize={PAGE_SIZE}
              />
              {total > PAGE_SIZE && (
                <div className="pager">
                  <span className="muted small">
                    {formatCount(start + 1)}–{formatCount(end)} of {formatCount(total)}
                  </span>
                  {button('First', start === 0, 0)}
                  {button('Earlier', start === 0, Math.max(0, start - PAGE_SIZE))}
                  {button('Later', end >= total, end)}
                  {button('Latest', from === undefined, undefined)}
                </div>
              )}
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}
