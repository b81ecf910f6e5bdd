import type { BullMqImportReport } from '@trunkline/engine-redis';
import { escapeControls, formatTable } from '../core/table.js';

type LeftCounts = BullMqImportReport['left'];

const LISTED_MAX = 20;
const LEFT_LABELS: Readonly<Record<keyof LeftCounts, string>> = {
  active: 'active',
  failed: 'failed',
  completed: 'completed',
  flowJobs: 'in flows',
  repeatableJobs: 'repeatable',
  schedulers: 'job schedulers',
};

export function formatReport(report: BullMqImportReport): string {
  const { queue, dryRun, imported, delayed, alreadyImported, kinds, priorities, left, rejected } = report;
  const remaining = Object.entries(LEFT_LABELS).flatMap(([name, label]) => {
    const count = left[name as keyof LeftCounts];
    return count === 0 ? [] : [`${label}: ${count}`];
  });
  const summary = [
    `${dryRun ? 'would import' : 'imported'} ${imported} ${imported === 1 ? 'job' : 'jobs'} into ${escapeControls(queue)}`,
    `${delayed} of them delayed; ${alreadyImported} imported earlier`,
  ];
  return [
    summary.join(', '),
    remaining.length === 0 ? '' : `not copied: ${remaining.join(', ')}`,
    table(['kind', 'jobs'], kinds, ({ kind, jobs }) => [kind, jobs]),
    table(['bullmq priority', 'level'], priorities, ({ priority, level }) => [priority || 'none', level]),
    table(['rejected job', 'reason'], rejected, ({ id, reason }) => [id, reason]),
  ]
    .filter((part) => part !== '')
    .join('\n\n');
}

function table<T>(head: readonly string[], items: readonly T[], rowOf: (item: T) => (string | number)[]): string {
  const text = formatTable({ head, rows: items.slice(0, LISTED_MAX).map(rowOf), empty: '' });
  return items.length > LISTED_MAX ? `${text}\n${items.length - LISTED_MAX} more; --output json lists all` : text;
}
