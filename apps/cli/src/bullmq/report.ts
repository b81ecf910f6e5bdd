import { escapeControls, formatTable } from '../core/table.js';
import type { ImportOutcome, ImportPlan } from './importer.js';
import type { LeftCounts } from './source.js';

const LISTED_MAX = 20;
const LEFT_LABELS: Readonly<Record<keyof LeftCounts, string>> = {
  active: 'active',
  failed: 'failed',
  completed: 'completed',
  flowJobs: 'in flows',
  repeatableJobs: 'repeatable',
  schedulers: 'job schedulers',
};

export interface ImportReport {
  readonly queue: string;
  readonly dryRun: boolean;
  readonly imported: number;
  /** How many of the imported jobs have a due time. */
  readonly delayed: number;
  readonly alreadyImported: number;
  readonly kinds: readonly { readonly kind: string; readonly jobs: number }[];
  /** Empty for a queue without priorities. */
  readonly priorities: readonly { readonly priority: number; readonly level: number }[];
  readonly left: LeftCounts;
  readonly rejected: ImportOutcome['rejected'];
}

export function importReport(plan: ImportPlan, outcome: ImportOutcome, left: LeftCounts): ImportReport {
  const { imported, alreadyImported, rejected } = outcome;
  const kinds = new Map<string, number>();
  for (const { name } of imported) if (plan.hasKinds && name !== '') kinds.set(name, (kinds.get(name) ?? 0) + 1);
  return {
    queue: plan.queue,
    dryRun: plan.isDryRun,
    imported: imported.length,
    delayed: imported.filter(({ dueAtMs }) => dueAtMs !== undefined).length,
    alreadyImported,
    kinds: [...kinds].map(([kind, jobs]) => ({ kind, jobs })),
    priorities: plan.levels === 1 ? [] : [...plan.priorities].map(([priority, level]) => ({ priority, level })),
    left,
    rejected,
  };
}

export function formatReport(report: ImportReport): string {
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
