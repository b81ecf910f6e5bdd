import { type ReactNode, useState } from 'react';
import type { QueueLimits, QueueStats } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { Gauge } from '../ui/icons.js';
import { ActionDialog, DialogButton, Field, IntegerField } from '../ui/index.js';

const LABELS = {
  concurrency: 'Concurrency in each process',
  globalConcurrency: 'Concurrency in all processes',
  'rate.count': 'Rate: jobs',
  'rate.perMs': 'Rate: per milliseconds',
  tenantConcurrency: 'Concurrency of each tenant',
  'tenantRate.count': 'Tenant rate: jobs',
  'tenantRate.perMs': 'Tenant rate: per milliseconds',
};

type FieldName = keyof typeof LABELS;
type Draft = Readonly<Record<FieldName | 'rateIsGlobal', string>>;

export function QueueLimitsButton({ stats }: { readonly stats: QueueStats }): ReactNode {
  return (
    <DialogButton icon={Gauge} dialog={(close) => <LimitsDialog stats={stats} onClose={close} />}>
      Set limits
    </DialogButton>
  );
}

function LimitsDialog({ stats, onClose }: { readonly stats: QueueStats; readonly onClose: () => void }): ReactNode {
  const [initial] = useState(draftOf(stats.limits ?? {}));
  const [draft, setDraft] = useState(initial);
  // Sending only the changes keeps a limit that someone else has set meanwhile.
  const before = limitsOf(initial);
  const changes = Object.entries(limitsOf(draft)).filter(
    ([name, value]) => JSON.stringify(value) !== JSON.stringify(before[name]),
  );
  const field = (name: FieldName): ReactNode => (
    <IntegerField
      label={LABELS[name]}
      value={draft[name]}
      onChange={(value) => setDraft({ ...draft, [name]: value })}
    />
  );
  return (
    <ActionDialog
      wide
      title={`Limits of ${stats.name}`}
      confirmLabel="Save limits"
      path={path`/queues/${stats.name}/limits`}
      body={{ limits: Object.fromEntries(changes) }}
      labels={LABELS}
      disabled={changes.length === 0}
      success="Saved the limits"
      onClose={onClose}
    >
      <p>
        Every worker applies them within a second, and keeps them after a restart. An empty field uses the option in the
        worker’s code.
      </p>
      <div className="toolbar">
        {field('concurrency')}
        {field('globalConcurrency')}
      </div>
      <div className="toolbar">
        {field('rate.count')}
        {field('rate.perMs')}
        <Field label="Rate: counted" grow>
          <select
            value={draft.rateIsGlobal}
            onChange={({ target }) => setDraft({ ...draft, rateIsGlobal: target.value })}
          >
            <option value="">As in the worker’s code</option>
            <option value="false">In each process</option>
            <option value="true">In all processes</option>
          </select>
        </Field>
      </div>
      {stats.isStored && (
        <div className="toolbar">
          {field('tenantConcurrency')}
          {field('tenantRate.count')}
          {field('tenantRate.perMs')}
        </div>
      )}
    </ActionDialog>
  );
}

function draftOf({ concurrency, globalConcurrency, rate, tenantConcurrency, tenantRate }: QueueLimits): Draft {
  return {
    concurrency: String(concurrency ?? ''),
    globalConcurrency: String(globalConcurrency ?? ''),
    'rate.count': String(rate?.count ?? ''),
    'rate.perMs': String(rate?.perMs ?? ''),
    rateIsGlobal: String(rate?.global ?? ''),
    tenantConcurrency: String(tenantConcurrency ?? ''),
    'tenantRate.count': String(tenantRate?.count ?? ''),
    'tenantRate.perMs': String(tenantRate?.perMs ?? ''),
  };
}

function limitsOf(draft: Draft): Readonly<Record<string, unknown>> {
  const rate = rateOf(draft['rate.count'], draft['rate.perMs']);
  return {
    concurrency: numberOf(draft.concurrency),
    globalConcurrency: numberOf(draft.globalConcurrency),
    rate: rate && { ...rate, ...(draft.rateIsGlobal !== '' && { global: draft.rateIsGlobal === 'true' }) },
    tenantConcurrency: numberOf(draft.tenantConcurrency),
    tenantRate: rateOf(draft['tenantRate.count'], draft['tenantRate.perMs']),
  };
}

function rateOf(count: string, perMs: string): object | null {
  return (count + perMs).trim() === '' ? null : { count: numberOf(count), perMs: numberOf(perMs) };
}

/** Invalid text stays text, which the server rejects. As NaN it would be sent as null, and remove the limit. */
function numberOf(text: string): number | string | null {
  if (text.trim() === '') return null;
  return /^\d{1,15}$/.test(text.trim()) ? Number(text) : text;
}
