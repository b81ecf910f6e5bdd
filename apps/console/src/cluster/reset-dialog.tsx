import { type ReactNode, useState } from 'react';
import type { OffsetMove, ResetPreview } from '../../../../libs/console/src/cluster/api-types.js';
import { useAction, useApi } from '../api/index.js';
import {
  ActionButton,
  Card,
  type Column,
  ConfirmDialog,
  DataTable,
  Field,
  Loaded,
  Notice,
  Toolbar,
  formatCount,
  plural,
} from '../ui/index.js';

const TARGETS = {
  earliest: 'The oldest message',
  latest: 'The end',
  time: 'A time',
  offset: 'An offset',
} as const;

const columnsOf = (keepsUnfinished: boolean): readonly Column<OffsetMove>[] => [
  { id: 'topic', header: 'Topic', truncate: true, cell: ({ topic }) => topic },
  { id: 'partition', header: 'Partition', numeric: true, cell: ({ partition }) => partition },
  { id: 'from', header: 'From', numeric: true, cell: ({ from }) => formatCount(from) },
  { id: 'to', header: 'To', numeric: true, cell: ({ to }) => formatCount(to) },
  {
    id: 'effect',
    header: 'Effect',
    numeric: true,
    cell: ({ from, to }) =>
      to === from || (keepsUnfinished && to > from)
        ? 'Replays finished ones'
        : `${to < from ? 'Replays' : 'Skips'} ${formatCount(Math.abs(to - from))}`,
  },
];

interface ResetDialogProps {
  readonly group: string;
  readonly topics: readonly string[];
  readonly onClose: () => void;
}

/** Previews an offset reset, and applies exactly the previewed offsets. */
export function ResetDialog({ group, topics, onClose }: ResetDialogProps): ReactNode {
  const [to, setTo] = useState('earliest');
  const [text, setText] = useState('');
  const [topic, setTopic] = useState('');
  const needsValue = to === 'time' || to === 'offset';
  const value = to === 'time' ? new Date(text).getTime() : text.trim();
  const enabled = !needsValue || /^\d{1,15}$/.test(String(value));
  const advice = to === 'time' ? 'Enter a time after 1970.' : 'Enter an integer of 0 or more.';
  const params = { group, to, topic, ...(needsValue && { value }) };
  const preview = useApi<ResetPreview>('/cluster/reset-preview', { params, enabled, refreshMs: false });
  const { moves = [], keepsUnfinished, isPaused } = preview.data ?? {};
  const success = `Reset the offsets of ${group}${isPaused === true ? '. It stays paused until you resume it' : ''}`;
  const action = useAction('/cluster/reset', { success, inlineError: true });
  const confirm = async (): Promise<void> => {
    if (await action.run({ group, moves, keepsUnfinished, confirm: true })) onClose();
  };
  return (
    <ConfirmDialog
      wide
      title={`Reset the offsets of ${group}`}
      confirmLabel={moves.length === 0 ? 'Reset' : `Reset ${plural(moves.length, 'partition')}`}
      disabled={action.isReadOnly || preview.isFetching || moves.length === 0 || preview.data?.blocker !== undefined}
      busy={action.isPending}
      error={action.error}
      onConfirm={() => void confirm()}
      onClose={onClose}
    >
      <Toolbar>
        <Field label="Move to">
          <select
            value={to}
            onChange={({ target }) => {
              setTo(target.value);
              setText('');
            }}
          >
            {Object.entries(TARGETS).map(([id, label]) => (
              <option key={id} value={id}>
                {label}
              </option>
            ))}
          </select>
        </Field>
        {needsValue && (
          <Field label={to === 'time' ? 'Local time' : 'Offset'} error={enabled || text === '' ? undefined : advice}>
            <input
              {...(to === 'time' ? { type: 'datetime-local', step: 1 } : { inputMode: 'numeric' })}
              value={text}
              onChange={({ target }) => setText(target.value)}
            />
          </Field>
        )}
        <Field label="Topic">
          <select value={topic} onChange={({ target }) => setTopic(target.value)}>
            <option value="">All topics</option>
            {topics.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </Field>
        {isPaused !== undefined && <PauseButton group={group} isPaused={isPaused} />}
      </Toolbar>
      {enabled && <Loaded query={preview}>{(data) => <Preview {...data} />}</Loaded>}
    </ConfirmDialog>
  );
}

function PauseButton({ group, isPaused }: { readonly group: string; readonly isPaused: boolean }): ReactNode {
  const [path, verb] = isPaused ? ['/cluster/resume', 'Resume'] : ['/cluster/pause', 'Pause'];
  return (
    <ActionButton key={path} path={path} body={{ group }} success={`${verb}d ${group}`}>
      {verb} the group
    </ActionButton>
  );
}

function Preview({ moves, replayed, skipped, keepsUnfinished, blocker, warnings }: ResetPreview): ReactNode {
  const effects = [
    replayed > 0 && `The group reads up to ${plural(replayed, 'message')} again.`,
    keepsUnfinished && 'It skips no unfinished message.',
    skipped > 0 && `The group permanently skips up to ${plural(skipped, 'message')}.`,
  ];
  return (
    <>
      {blocker !== undefined && (
        <Notice tone="danger" title="This reset is not possible now">
          {blocker}
        </Notice>
      )}
      {warnings?.map((warning) => (
        <Notice key={warning} tone="warning" title="Check before you reset">
          {warning}
        </Notice>
      ))}
      {moves.length === 0 ? (
        <Notice title="Nothing would change">The group is already at this position.</Notice>
      ) : (
        <Card title="Preview" description={effects.filter(Boolean).join(' ')} flush>
          <DataTable
            label="Offset changes"
            rows={moves}
            columns={columnsOf(keepsUnfinished)}
            rowKey={({ topic, partition }) => `${topic}/${partition}`}
            pageSize={6}
          />
        </Card>
      )}
    </>
  );
}
