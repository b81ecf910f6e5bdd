import { type ReactNode, useState } from 'react';
import type { ChannelsResponse } from '../../../../libs/console/src/messages/api-types.js';
import { useApi } from '../api/index.js';
import { Search } from '../ui/icons.js';
import { Button, Field, SearchInput, formatDateTime } from '../ui/index.js';

/** `last` is a key of `PERIODS`. `since` and `until` are milliseconds since the epoch. */
export const NO_FILTERS = {
  channel: '',
  text: '',
  id: '',
  key: '',
  header: '',
  field: '',
  last: '',
  since: '',
  until: '',
};

export type Filters = Readonly<typeof NO_FILTERS>;

export const PERIODS = new Map([
  ['15m', { label: 'Last 15 minutes', ms: 900_000 }],
  ['1h', { label: 'Last hour', ms: 3_600_000 }],
  ['24h', { label: 'Last 24 hours', ms: 86_400_000 }],
  ['7d', { label: 'Last 7 days', ms: 604_800_000 }],
]);

const CUSTOM = 'custom';
const CHANNELS_REFRESH_MS = 30_000;
const CONDITIONS = [
  ['key', 'Key', 'order-7'],
  ['id', 'ID', 'Message or job ID'],
  ['field', 'Payload field', 'customer.id=7'],
  ['header', 'Header', 'tenant=acme'],
] as const;

interface FormProps {
  readonly filters: Filters;
  /** A live tail has no time range. */
  readonly isLive: boolean;
  readonly onSubmit: (filters: Filters) => void;
}

/** Edits a copy of the filters. Each search costs a scan, so typing does not start one. */
export function FilterForm({ filters, isLive, onSubmit }: FormProps): ReactNode {
  const [draft, setDraft] = useState(filters);
  const [applied, setApplied] = useState(filters);
  if (JSON.stringify(applied) !== JSON.stringify(filters)) {
    setApplied(filters);
    setDraft(filters);
  }
  const edit = (changes: Partial<Filters>): void => setDraft({ ...draft, ...changes });
  const clear = (): void => {
    setDraft(NO_FILTERS);
    onSubmit(NO_FILTERS);
  };
  return (
    <form
      className="message-filters"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        onSubmit(draft);
      }}
    >
      <div className="toolbar">
        <SearchInput label="Text in key, headers or payload" value={draft.text} onChange={(text) => edit({ text })} />
        {Object.values(draft).some(Boolean) && (
          <Button variant="ghost" onClick={clear}>
            Clear filters
          </Button>
        )}
        <Button type="submit" icon={Search}>
          {isLive ? 'Apply' : 'Search'}
        </Button>
      </div>
      <div className="message-conditions">
        <ChannelField value={draft.channel} onChange={(channel) => onSubmit({ ...draft, channel })} />
        {CONDITIONS.map(([name, label, placeholder]) => (
          <Field key={name} label={label}>
            <input
              value={draft[name]}
              placeholder={placeholder}
              spellCheck={false}
              onChange={({ target }) => edit({ [name]: target.value })}
            />
          </Field>
        ))}
        {!isLive && <TimeFields draft={draft} onEdit={edit} onSubmit={onSubmit} />}
      </div>
    </form>
  );
}

function ChannelField({
  value,
  onChange,
}: {
  readonly value: string;
  readonly onChange: (name: string) => void;
}): ReactNode {
  const { data } = useApi<ChannelsResponse>('/messages/channels', { refreshMs: CHANNELS_REFRESH_MS });
  const { messages = [], internal = [] } = data ?? {};
  const isListed = value === '' || messages.includes(value) || internal.includes(value);
  const options = (names: readonly string[]): ReactNode => names.map((name) => <option key={name}>{name}</option>);
  return (
    <Field label="Channel">
      <select value={value} onChange={({ target }) => onChange(target.value)}>
        <option value="">All channels</option>
        {options(isListed ? messages : [value, ...messages])}
        {internal.length > 0 && <optgroup label="Internal">{options(internal)}</optgroup>}
      </select>
    </Field>
  );
}

interface TimeProps extends Pick<FormProps, 'onSubmit'> {
  readonly draft: Filters;
  readonly onEdit: (changes: Partial<Filters>) => void;
}

function TimeFields({ draft, onEdit, onSubmit }: TimeProps): ReactNode {
  const period = draft.since !== '' || draft.until !== '' ? CUSTOM : draft.last;
  const choose = (last: string): void =>
    last === CUSTOM ? onEdit({ last }) : onSubmit({ ...draft, last, since: '', until: '' });
  const bound = (name: 'since' | 'until', label: string): ReactNode => (
    <Field label={label}>
      <input
        type="datetime-local"
        step={1}
        defaultValue={draft[name] && formatDateTime(Number(draft[name])).replace(' ', 'T')}
        onChange={({ target: { value } }) => onEdit({ last: CUSTOM, [name]: value && String(Date.parse(value)) })}
      />
    </Field>
  );
  return (
    <>
      <Field label="Time">
        <select value={period} onChange={({ target }) => choose(target.value)}>
          <option value="">Any time</option>
          {[...PERIODS].map(([id, { label }]) => (
            <option key={id} value={id}>
              {label}
            </option>
          ))}
          <option value={CUSTOM}>Custom range</option>
        </select>
      </Field>
      {period === CUSTOM && (
        <div className="toolbar message-range">
          {bound('since', 'From')}
          {bound('until', 'Until')}
        </div>
      )}
    </>
  );
}
