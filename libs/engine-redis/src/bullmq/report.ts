import type { ImportOutcome, ImportPlan } from './importer.js';
import type { LeftCounts } from './source.js';

/** What an import has copied, and what it has left in BullMQ. */
export interface BullMqImportReport {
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

export function importReport(plan: ImportPlan, outcome: ImportOutcome, left: LeftCounts): BullMqImportReport {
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
