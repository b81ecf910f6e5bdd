import { type ReactNode, useState } from 'react';
import type { EditResult, StoredScheduleView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { Pencil } from '../ui/icons.js';
import { ActionDialog, DialogButton, Field, Loaded } from '../ui/index.js';
import { aboutName } from './named-list.js';
import { PayloadField } from './payload-field.js';
import { recurrenceOf } from './queue-controls.js';

interface ScheduleProps {
  readonly queue: string;
  readonly id: string;
}

export function EditScheduleButton(props: ScheduleProps): ReactNode {
  return (
    <DialogButton small icon={Pencil} dialog={(close) => <EditDialog {...props} onClose={close} />}>
      Edit
    </DialogButton>
  );
}

/** A field that the user has not changed is not sent. */
function EditDialog({ queue, id, onClose }: ScheduleProps & { readonly onClose: () => void }): ReactNode {
  const query = useApi<StoredScheduleView>(path`/queues/${queue}/schedule`, {
    params: { id, draft: '1' },
    refreshMs: false,
  });
  const [recurrence, setRecurrence] = useState<string>();
  const [payload, setPayload] = useState<string>();
  return (
    <ActionDialog<EditResult>
      wide
      title="Edit this schedule"
      confirmLabel="Save schedule"
      path={path`/queues/${queue}/schedule/edit`}
      body={{ id, recurrence, payload }}
      disabled={recurrence === '' || (recurrence ?? payload) === undefined}
      success={({ notes }) => ['Saved the schedule', ...notes].join('. ')}
      onClose={onClose}
    >
      {aboutName(id, 'Its other options stay. A service that stores it again overwrites this change.')}
      <Loaded query={query}>
        {(stored) => (
          <>
            <Field label="Recurrence" hint="Such as “0 3 * * * Europe/Berlin” or “every 1m 30s”.">
              <input
                spellCheck={false}
                value={recurrence ?? recurrenceOf({ when: stored.recurrence }) ?? ''}
                onChange={({ target }) => setRecurrence(target.value)}
              />
            </Field>
            {stored.draft && <PayloadField draft={stored.draft} value={payload} onChange={setPayload} />}
          </>
        )}
      </Loaded>
    </ActionDialog>
  );
}
