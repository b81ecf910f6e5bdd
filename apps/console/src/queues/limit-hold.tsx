import { type ReactNode, useState } from 'react';
import { typedName } from '../../../../libs/console/src/core/copied-text.js';
import type { EndedHold, HoldView, WorkerView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { Clock } from '../ui/icons.js';
import { ActionDialog, DialogButton, Field, formatDateTime } from '../ui/index.js';

/** Shown if the workers name a limit. The form takes a name, because a server cannot list the holds. */
export function LimitHoldButton({ workers }: { readonly workers: readonly WorkerView[] }): ReactNode {
  const limit = workers.find(({ limitName }) => limitName !== undefined)?.limitName;
  if (limit === undefined) return undefined;
  return (
    <DialogButton icon={Clock} dialog={(close) => <HoldDialog limit={limit} onClose={close} />}>
      End a hold
    </DialogButton>
  );
}

function HoldDialog({ limit, onClose }: { readonly limit: string; readonly onClose: () => void }): ReactNode {
  const [typed, setTyped] = useState('');
  const byName = typedName(typed);
  const { data, error } = useApi<HoldView>(path`/limits/${limit}/hold`, { params: { byName } });
  return (
    <ActionDialog<EndedHold>
      title={`Hold of the limit ${limit}`}
      confirmLabel="End hold"
      path={path`/limits/${limit}/end-hold`}
      body={{ byName }}
      disabled={error !== null || data?.untilMs === undefined}
      success={({ wasHeld }) => (wasHeld ? 'Ended the hold' : 'The hold had already ended')}
      onClose={onClose}
    >
      <p>
        Every handler under this limit resumes within 20 seconds, in all queues and services. End a hold only if the
        provider accepts requests again.
      </p>
      <Field label="Name" hint="What rate.by returns, such as a tenant. Leave it empty without that option.">
        <input
          data-autofocus
          autoComplete="off"
          spellCheck={false}
          value={typed}
          onChange={({ target }) => setTyped(target.value)}
        />
      </Field>
      <p role="status" className="wrap">
        {error?.message ?? statusOf(data, byName)}
      </p>
    </ActionDialog>
  );
}

function statusOf(hold: HoldView | undefined, byName: string): string {
  if (hold === undefined) return 'Checking…';
  if (hold.untilMs !== undefined) return `Held until ${formatDateTime(hold.untilMs)}.`;
  return byName === '' ? 'There is no hold without a name.' : 'There is no hold for this name.';
}
