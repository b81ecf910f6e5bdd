import { Trash2 } from 'lucide-react';
import { type ReactNode, useMemo, useState } from 'react';
import type { StoredScheduleView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { Payload } from '../messages/payload.js';
import { ActionButton, Button, type Column, Drawer, Facts, Loaded, Time, formatDateTime } from '../ui/index.js';
import { NamedList, aboutName, actionsColumn } from './named-list.js';

const UNREADABLE = 'Its record cannot be read';

export function StoredSchedules({ queue }: { readonly queue: string }): ReactNode {
  const [opened, setOpened] = useState<string>();
  const columns = useMemo(
    (): Column<StoredScheduleView>[] => [
      {
        id: 'name',
        header: 'Schedule',
        truncate: true,
        cell: ({ name }) => <span className="mono job-name">{name}</span>,
      },
      { id: 'recurrence', header: 'Recurrence', truncate: true, cell: ({ recurrence }) => recurrence ?? UNREADABLE },
      { id: 'kind', header: 'Kind', truncate: true, cell: ({ kind }) => kind ?? '–' },
      { id: 'tenant', header: 'Tenant', truncate: true, cell: ({ tenant }) => tenant ?? '–' },
      { id: 'next', header: 'Next run', numeric: true, cell: ({ nextRunAtMs }) => <Time ms={nextRunAtMs} /> },
      actionsColumn(({ name }) => (
        <>
          <Button small onClick={() => setOpened(name)}>
            Show
          </Button>
          <ActionButton
            small
            variant="danger"
            icon={Trash2}
            path={path`/queues/${queue}/schedule/delete`}
            body={{ id: name }}
            confirm={{
              title: 'Delete this schedule?',
              text: aboutName(name, 'Runs that were already enqueued stay. A service may store it again.'),
              label: 'Delete schedule',
            }}
            success="Deleted the schedule"
          >
            Delete
          </ActionButton>
        </>
      )),
    ],
    [queue],
  );
  return (
    <>
      <NamedList key={queue} title="Stored schedules" path={path`/queues/${queue}/schedules`} columns={columns} />
      {opened !== undefined && (
        <Drawer title="Stored schedule" onClose={() => setOpened(undefined)}>
          <ScheduleDetails queue={queue} id={opened} />
        </Drawer>
      )}
    </>
  );
}

function ScheduleDetails({ queue, id }: { readonly queue: string; readonly id: string }): ReactNode {
  const query = useApi<StoredScheduleView>(path`/queues/${queue}/schedule`, { params: { id } });
  return (
    <Loaded query={query}>
      {({ recurrence, nextRunAtMs, kind, tenant, payload }) => (
        <>
          <Facts
            items={[
              [
                'Id',
                <span key="id" className="mono job-name">
                  {id}
                </span>,
              ],
              ['Recurrence', recurrence ?? UNREADABLE],
              ['Next run', formatDateTime(nextRunAtMs)],
              ['Kind', kind],
              ['Tenant', tenant],
            ]}
          />
          {payload && <Payload payload={payload} />}
        </>
      )}
    </Loaded>
  );
}
