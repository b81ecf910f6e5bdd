import { type ReactNode, useState } from 'react';
import type { SendRequest, SendResponse, SendableContract } from '../../../../libs/console/src/send/api-types.js';
import { useAction, useApi } from '../api/index.js';
import { Send } from '../ui/icons.js';
import { Button, Checkbox, Drawer, EmptyState, Field, Loaded, Notice } from '../ui/index.js';
import { BLANK_JOB, type JobDraft, JobFields, jobOptionsOf } from './job-fields.js';
import { SendResult } from './send-result.js';

const CONTRACTS_REFRESH_MS = 10_000;
const GROUPS = [
  ['Topics', ['topic']],
  ['Queues', ['queue']],
  ['Calls', ['call', 'stream', 'upload']],
] as const;
const VERBS = { topic: 'Publish', queue: 'Enqueue', call: 'Call', stream: 'Call', upload: 'Call' } as const;
const INPUT_NAMES = { json: 'JSON', text: 'text', base64: 'base64' } as const;

interface Draft extends JobDraft {
  readonly payload: string;
  readonly key: string;
  /** One `name: value` on each line. */
  readonly headers: string;
  readonly isTombstone: boolean;
}

/** Publishes, enqueues or calls. `channel` is preselected if it is a contract. */
export function SendDrawer({
  channel,
  onClose,
}: {
  readonly channel: string;
  readonly onClose: () => void;
}): ReactNode {
  const query = useApi<readonly SendableContract[]>('/messages/contracts', { refreshMs: CONTRACTS_REFRESH_MS });
  const [name, setName] = useState(channel);
  const form = (contracts: readonly SendableContract[]): ReactNode => {
    if (contracts.length === 0) {
      return (
        <EmptyState title="No contracts are announced">
          Messages are encoded by the contracts that services announce. Start a service with announcements on.
        </EmptyState>
      );
    }
    const contract = contracts.find((each) => each.name === name);
    return (
      <>
        <Field label="Topic, queue or call">
          <select value={contract?.name ?? ''} onChange={({ target }) => setName(target.value)}>
            <option value="" disabled>
              Choose…
            </option>
            {GROUPS.map(([label, kinds]) => {
              const members = contracts.filter(({ kind }) => kinds.some((each) => each === kind));
              const options = members.map((each) => <option key={each.name}>{each.name}</option>);
              return options.length === 0 ? null : (
                <optgroup key={label} label={label}>
                  {options}
                </optgroup>
              );
            })}
          </select>
        </Field>
        {contract === undefined && (
          <EmptyState icon={Send} title="Choose where to send">
            The list has the contracts that running services announce.
          </EmptyState>
        )}
        {contract && <KindChoice key={contract.name} contract={contract} />}
      </>
    );
  };
  return (
    <Drawer title="Send a message" onClose={onClose}>
      <Loaded query={query}>{form}</Loaded>
    </Drawer>
  );
}

/** The form of a contract, or of the chosen kind of a topic. */
function KindChoice({ contract }: { readonly contract: SendableContract }): ReactNode {
  const { eventKinds = [] } = contract;
  const [name, setName] = useState(eventKinds[0]?.name ?? '');
  const kind = eventKinds.find((each) => each.name === name);
  const { unsupported } = kind ?? contract;
  return (
    <>
      {eventKinds.length > 0 && (
        <Field label="Event kind">
          <select value={kind?.name ?? ''} onChange={({ target }) => setName(target.value)}>
            {eventKinds.map((each) => (
              <option key={each.name} value={each.name}>
                {each.name}
              </option>
            ))}
            <option value="">(no kind)</option>
          </select>
        </Field>
      )}
      {unsupported === undefined ? (
        <SendForm
          key={kind?.name}
          contract={{ ...(kind ?? contract), name: contract.name }}
          eventKind={kind?.name ?? ''}
        />
      ) : (
        <Notice tone="warning">{unsupported}</Notice>
      )}
    </>
  );
}

interface SendFormProps {
  readonly contract: SendableContract;
  /** Empty unless it publishes a kind of event. */
  readonly eventKind: string;
}

function SendForm({ contract, eventKind }: SendFormProps): ReactNode {
  const { kind, input, contentType, example } = contract;
  const blank = { key: '', headers: '', isTombstone: false, ...BLANK_JOB };
  const [draft, setDraft] = useState<Draft>({ ...blank, payload: example, kind: eventKind });
  const send = useAction<SendRequest, SendResponse>('/messages/send', { inlineError: true });
  const edit = (changes: Partial<Draft>): void => setDraft({ ...draft, ...changes });
  const headers = parseHeaders(draft.headers);
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (headers !== undefined) void send.run(toRequest(contract, draft, headers));
      }}
    >
      <Field
        label="Payload"
        hint={
          draft.kind === eventKind
            ? `Written as ${INPUT_NAMES[input]}, sent as ${contentType}`
            : 'Sent as JSON, without validation'
        }
      >
        <textarea
          rows={Math.min(16, Math.max(6, example.split('\n').length + 1))}
          spellCheck={false}
          disabled={draft.isTombstone}
          value={draft.payload}
          onChange={({ target }) => edit({ payload: target.value })}
        />
      </Field>
      <div className="toolbar">
        <Field label="Key" grow>
          <input placeholder="Optional" value={draft.key} onChange={({ target }) => edit({ key: target.value })} />
        </Field>
        {contract.hasTombstones && (
          <Checkbox label="Tombstone" value={draft.isTombstone} onChange={(isTombstone) => edit({ isTombstone })} />
        )}
      </div>
      {kind === 'queue' && <JobFields contract={contract} draft={draft} onEdit={edit} />}
      <Field label="Headers" error={headers ? undefined : 'Write each header on its own line, as name: value.'}>
        <textarea
          rows={2}
          spellCheck={false}
          placeholder="name: value"
          value={draft.headers}
          onChange={({ target }) => edit({ headers: target.value })}
        />
      </Field>
      <div className="row">
        <Button
          type="submit"
          variant="primary"
          icon={Send}
          busy={send.isPending}
          disabled={send.isDisabled || !headers}
        >
          {VERBS[kind]}
        </Button>
        <span className="muted small">Running services will handle this message.</span>
      </div>
      {(send.error ?? send.data) && (
        <div ref={scrollIntoView} className="stack">
          {send.error && <Notice tone="danger">{send.error.message}</Notice>}
          {send.data && <SendResult contract={contract} response={send.data} />}
        </div>
      )}
    </form>
  );
}

function scrollIntoView(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: 'nearest' });
}

/** Undefined if a line has no name. */
function parseHeaders(text: string): Readonly<Record<string, string>> | undefined {
  const lines = text.split('\n').filter((line) => line.trim() !== '');
  if (lines.some((line) => line.indexOf(':') < 1)) return undefined;
  const split = (line: string, at: number): [string, string] => [line.slice(0, at).trim(), line.slice(at + 1).trim()];
  return Object.fromEntries(lines.map((line) => split(line, line.indexOf(':'))));
}

function toRequest({ name }: SendableContract, draft: Draft, headers: Readonly<Record<string, string>>): SendRequest {
  const { payload, key, isTombstone } = draft;
  return {
    contract: name,
    payload: isTombstone ? null : payload,
    headers,
    ...(key !== '' && { key }),
    ...jobOptionsOf(draft),
  };
}
