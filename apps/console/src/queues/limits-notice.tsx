import type { ReactNode } from 'react';
import type { QueueStats } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { ActionButton, Notice, formatDuration } from '../ui/index.js';

/** The limits that were stored for a queue's workers, if there are any. */
export function LimitsNotice({ stats: { name, limits } }: { readonly stats: QueueStats }): ReactNode {
  if (limits === undefined) return undefined;
  const { concurrency, globalConcurrency, rate, tenantConcurrency, tenantRate } = limits;
  const scope = rate?.global === undefined ? '' : rate.global ? ' in all processes' : ' in each process';
  const sentences = [
    concurrency !== undefined && `Concurrency: ${concurrency} in each process.`,
    globalConcurrency !== undefined && `Global concurrency: ${globalConcurrency}.`,
    rate !== undefined && `Rate: ${rate.count} per ${formatDuration(rate.perMs)}${scope}.`,
    tenantConcurrency !== undefined && `Concurrency of each tenant: ${tenantConcurrency}.`,
    tenantRate !== undefined && `Rate of each tenant: ${tenantRate.count} per ${formatDuration(tenantRate.perMs)}.`,
  ];
  const description = sentences.filter(Boolean).join(' ');
  const remove = (
    <ActionButton
      small
      path={path`/queues/${name}/clear-limits`}
      confirm={{
        title: `Remove the limits of ${name}?`,
        text: `Every worker returns to the options in its code, in place of all of these. ${description}`,
        label: 'Remove',
      }}
      success={`Removed the limits of ${name}`}
    >
      Remove limits
    </ActionButton>
  );
  return (
    <Notice tone="info" title="Stored limits replace the options of the workers" action={remove}>
      {description}
    </Notice>
  );
}
