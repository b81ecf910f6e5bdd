import { Gauge } from 'lucide-react';
import { type ReactNode, useState } from 'react';
import type { TenantView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useAction } from '../api/index.js';
import { useReadOnly } from '../api/queries.js';
import { Button, ConfirmDialog, Field } from '../ui/index.js';
import { aboutName } from './named-list.js';

interface TenantProps {
  readonly queue: string;
  readonly tenant: TenantView;
}

export function TenantLimitsButton(props: TenantProps): ReactNode {
  const [isOpen, setOpen] = useState(false);
  const isReadOnly = useReadOnly();
  return (
    <>
      <Button
        small
        icon={Gauge}
        {...(isReadOnly && { disabled: true, title: 'The console is read-only' })}
        onClick={() => setOpen(true)}
      >
        Limits
      </Button>
      {isOpen && <LimitsDialog {...props} onClose={() => setOpen(false)} />}
    </>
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
  const save = useAction(path`/queues/${queue}/tenant/limits`, { success: 'Saved the limits', inlineError: true });
  const confirm = async (): Promise<void> => {
    if ((await save.run({ ...draft, tenant: tenant.name, confirm: true })) !== undefined) onClose();
  };
  // A number input would report invalid text as empty, which removes the limit.
  const field = (label: string, name: keyof typeof draft): ReactNode => (
    <Field label={label} grow>
      <input
        inputMode="numeric"
        value={draft[name]}
        onChange={({ target }) => setDraft({ ...draft, [name]: target.value })}
      />
    </Field>
  );
  return (
    <ConfirmDialog
      title="Limits of this tenant"
      confirmLabel="Save limits"
      variant="primary"
      busy={save.isPending}
      error={save.error}
      onConfirm={() => void confirm()}
      onClose={onClose}
    >
      {aboutName(tenant.name, 'They also apply to jobs that already wait. An empty field uses the queue’s default.')}
      <div className="toolbar">
        {field('Weight', 'weight')}
        {field('Concurrency', 'concurrency')}
      </div>
      <div className="toolbar">
        {field('Rate: jobs', 'rateCount')}
        {field('Per milliseconds', 'ratePerMs')}
      </div>
    </ConfirmDialog>
  );
}
