import { type ReactNode, useState } from 'react';
import type { TenantView } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { Gauge } from '../ui/icons.js';
import { ActionDialog, DialogButton, IntegerField } from '../ui/index.js';
import { aboutName } from './named-list.js';

const LABELS = { weight: 'Weight', concurrency: 'Concurrency', rateCount: 'Rate: jobs', ratePerMs: 'Per milliseconds' };

interface TenantProps {
  readonly queue: string;
  readonly tenant: TenantView;
}

export function TenantLimitsButton(props: TenantProps): ReactNode {
  return (
    <DialogButton small icon={Gauge} dialog={(close) => <LimitsDialog {...props} onClose={close} />}>
      Limits
    </DialogButton>
  );
}

function LimitsDialog({ queue, tenant, onClose }: TenantProps & { readonly onClose: () => void }): ReactNode {
  const { weight, concurrency, rate } = tenant.settings;
  const [draft, setDraft] = useState({
    weight: String(weight ?? ''),
    concurrency: String(concurrency ?? ''),
    rateCount: String(rate?.count ?? ''),
    ratePerMs: String(rate?.perMs ?? ''),
  });
  const field = (name: keyof typeof draft): ReactNode => (
    <IntegerField
      label={LABELS[name]}
      value={draft[name]}
      onChange={(value) => setDraft({ ...draft, [name]: value })}
    />
  );
  return (
    <ActionDialog
      title="Limits of this tenant"
      confirmLabel="Save limits"
      path={path`/queues/${queue}/tenant/limits`}
      body={{ ...draft, tenant: tenant.name }}
      labels={LABELS}
      success="Saved the limits"
      onClose={onClose}
    >
      {aboutName(tenant.name, 'They also apply to jobs that already wait. An empty field uses the queue’s default.')}
      <div className="toolbar">
        {field('weight')}
        {field('concurrency')}
      </div>
      <div className="toolbar">
        {field('rateCount')}
        {field('ratePerMs')}
      </div>
    </ActionDialog>
  );
}
