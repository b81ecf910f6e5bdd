import { type ReactNode, useMemo, useState } from 'react';
import type { StoredScheduleView } from '../../../../libs/console/src/queues/api-types.js';
import { path, useApi } from '../api/index.js';
import { Payload } from '../messages/payload.js';
import { Trash2, Zap } from '../ui/icons.js';
import { ActionButton, Button, type Column, Drawer, Facts, Loaded, Time, formatDateTime } from '../ui/index.js';
import { EditScheduleButton } from './edit-schedule.js';
import { NamedList, aboutName, actionsColumn } from './named-list.js';
import { recurrenceOf } from './queue-controls.js';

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
      {
        id: 'recurrence',
        header: 'Recurrence',
        truncate: true,
        cell: ({ recurrence }) => recurrenceOf({ when: recurrence }) ?? UNREADABLE,
      },
      { id: 'kind', header: 'Kind', truncate: true, cell: ({ kind }) => kind ?? '–' },
      { id: 'tenant', header: 'Tenant', truncate: true, cell: ({ tenant }) => tenant ?? '–' },
      { id: 'next', header: 'Next run', numeric: true, cell: ({ nextRunAtMs }) => <Time ms={nextRunAtMs} /> },
      actionsColumn((schedule) => (
        <Actions queue={queue} schedule={schedule} onShow={() => setOpened(schedule.name)} />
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

interface ActionsProps {
  readonly queue: string;
  readonly schedule: StoredScheduleView;
  readonly onShow: () => void;
}

function Actions({ queue, schedule: { name, recurrence }, onShow }: ActionsProps): ReactNode {
  return (
    <>
      <Button small onClick={onShow}>
        Show
      </Button>
      {recurrence !== undefined && (
        <>
          <EditScheduleButton queue={queue} id={name} />
          <ActionButton
            small
            icon={Zap}
            path={path`/queues/${queue}/schedule/run`}
            body={{ id: name }}
            confirm={{
              title: 'Run this schedule now?',
              text: aboutName(name, 'One extra job is enqueued. The regular times stay the same.'),
              label: 'Run schedule',
            }}
            success="Enqueued a run"
          >
            Run now
          </ActionButton>
        </>
      )}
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
              ['Recurrence', recurrenceOf({ when: recurrence }) ?? UNREADABLE],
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
