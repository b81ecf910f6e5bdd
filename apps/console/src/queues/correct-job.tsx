import { type ReactNode, useState } from 'react';
import type { EditResult, PayloadDraft } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { Pencil } from '../ui/icons.js';
import { ActionDialog, DialogButton, Loaded } from '../ui/index.js';
import { aboutName } from './named-list.js';
import { PayloadField } from './payload-field.js';

interface JobProps {
  readonly queue: string;
  readonly id: string;
}

/** Retries a failed job with a corrected payload. */
export function CorrectJobButton(props: JobProps): ReactNode {
  return (
    <DialogButton icon={Pencil} dialog={(close) => <CorrectDialog {...props} onClose={close} />}>
      Edit and retry
    </DialogButton>
  );
}

function CorrectDialog({ queue, id, onClose }: JobProps & { readonly onClose: () => void }): ReactNode {
  const query = useApi<PayloadDraft>(path`/queues/${queue}/job-draft`, { params: { id }, refreshMs: false });
  const [payload, setPayload] = useState<string>();
  return (
    <ActionDialog<EditResult>
      wide
      title="Retry with a corrected payload"
      confirmLabel="Retry job"
      path={path`/queues/${queue}/job/correct`}
      body={{ id, payload }}
      disabled={payload === undefined}
      success={({ notes }) => ['The job was enqueued with the new payload', ...notes].join('. ')}
      onClose={onClose}
    >
      {aboutName(id, 'It keeps its id and its options, and gets all its attempts again.')}
      <Loaded query={query}>{(draft) => <PayloadField draft={draft} value={payload} onChange={setPayload} />}</Loaded>
    </ActionDialog>
  );
}
