import { type ReactNode, useState } from 'react';
import { typedName } from '../../../../libs/console/src/core/copied-text.js';
import { path } from '../api/index.js';
import { Pause } from '../ui/icons.js';
import { ActionDialog, DialogButton, Field } from '../ui/index.js';

interface PauseTenantProps {
  readonly queue: string;
  readonly suggestion: string;
}

/** Pauses a tenant by its name, because an idle one is not listed. */
export function PauseTenantButton(props: PauseTenantProps): ReactNode {
  return (
    <DialogButton icon={Pause} dialog={(close) => <PauseDialog {...props} onClose={close} />}>
      Pause a tenant
    </DialogButton>
  );
}

function PauseDialog({ queue, suggestion, onClose }: PauseTenantProps & { readonly onClose: () => void }): ReactNode {
  const [tenant, setTenant] = useState(suggestion);
  return (
    <ActionDialog
      title="Pause a tenant"
      confirmLabel="Pause tenant"
      path={path`/queues/${queue}/tenant/pause`}
      body={{ tenant: typedName(tenant) }}
      disabled={tenant === ''}
      success="Paused the tenant"
      onClose={onClose}
    >
      <p>Its running jobs finish. Its other jobs, including future ones, wait until it is resumed.</p>
      <Field label="Name" hint="The whole name, in the same case as in its jobs.">
        <input data-autofocus spellCheck={false} value={tenant} onChange={({ target }) => setTenant(target.value)} />
      </Field>
    </ActionDialog>
  );
}
