import { type ReactNode, useState } from 'react';
import { typedName } from '../../../../libs/console/src/core/copied-text.js';
import type { DeadLetterScan, DeadLetterSelection } from '../../../../libs/console/src/dead-letters/api-types.js';
import { useReadOnly } from '../api/index.js';
import { CircleCheck, RefreshCw, Redo2, Trash2, X } from '../ui/icons.js';
import {
  Button,
  Card,
  Checkbox,
  DataTable,
  EmptyState,
  Loading,
  Notice,
  Page,
  SearchInput,
  Toolbar,
  formatCount,
  plural,
  useFilters,
} from '../ui/index.js';
import { ERROR_COLUMNS, LETTER_COLUMNS, TENANT_COLUMN } from './columns.js';
import { LetterDrawer } from './letter-drawer.js';
import { type Resolution, ResolveDialog } from './resolve-dialog.js';
import { ScanProgress } from './scan-progress.js';
import { useScan } from './use-scan.js';

const FILTERS = { q: '', tenant: '', error: '', resolved: '', from: '', offset: '' };

/** The dead letters of one group, by error. */
export function GroupLetters({ group }: { readonly group: string }): ReactNode {
  const [{ q, tenant, error, resolved, from, offset }, setFilters] = useFilters(FILTERS);
  const scan = useScan({ group, q, tenant: typedName(tenant), error, resolved, fromOffset: from });
  const [pending, setPending] = useState<{ kind: Resolution; selection: DeadLetterSelection }>();
  const { data } = scan;
  const resolve = (kind: Resolution): void => setPending(data && { kind, selection: data.selection });
  const actions = <BulkActions count={scan.isComplete ? (data?.open ?? 0) : 0} onClick={resolve} />;
  return (
    <Page title={group} parents={[{ label: 'Dead letters', href: '/dead-letters' }]} actions={actions}>
      <Toolbar>
        <SearchInput label="Search dead letters" value={q} onChange={(value) => setFilters({ q: value })} />
        {group.endsWith('.workers') && (
          <input
            aria-label="Tenant"
            placeholder="Tenant (whole name)"
            spellCheck={false}
            value={tenant}
            onChange={({ target }) => setFilters({ tenant: target.value })}
          />
        )}
        <Checkbox
          label="Include redriven and discarded"
          value={resolved !== ''}
          onChange={(isOn) => setFilters({ resolved: isOn ? '1' : '' })}
        />
        <div className="grow">
          {scan.state !== 'failed' && scan.state !== 'cancelled' && <ScanProgress scan={scan} />}
        </div>
        <Button icon={RefreshCw} onClick={scan.restart}>
          Refresh
        </Button>
      </Toolbar>
      {(scan.state === 'failed' || scan.state === 'cancelled') && <ScanProgress scan={scan} />}
      {data === undefined ? (
        scan.state !== 'failed' && scan.state !== 'cancelled' && <Loading />
      ) : (
        <Results scan={data} />
      )}
      {offset !== '' && (
        <LetterDrawer
          group={group}
          offset={offset}
          onResolve={(kind, selection) => setPending({ kind, selection })}
          onClose={() => setFilters({ offset: '' })}
        />
      )}
      {pending && (
        <ResolveDialog
          {...pending}
          onClose={() => setPending(undefined)}
          onSettled={scan.restart}
          onDone={() => {
            setPending(undefined);
            setFilters({ offset: '', ...(offset === '' && { error: '' }) });
          }}
        />
      )}
    </Page>
  );
}

function BulkActions({
  count,
  onClick,
}: {
  readonly count: number;
  readonly onClick: (kind: Resolution) => void;
}): ReactNode {
  const isReadOnly = useReadOnly();
  const common = { disabled: count === 0 || isReadOnly, title: isReadOnly ? 'The console is read-only' : undefined };
  const amount = count === 0 ? '' : ` ${formatCount(count)}`;
  return (
    <>
      <Button {...common} variant="danger" icon={Trash2} onClick={() => onClick('discard')}>
        Discard{amount}…
      </Button>
      <Button {...common} variant="primary" icon={Redo2} onClick={() => onClick('redrive')}>
        Redrive{amount}…
      </Button>
    </>
  );
}

function Results({ scan }: { readonly scan: DeadLetterScan }): ReactNode {
  const [{ q, tenant, error, offset }, setFilters] = useFilters(FILTERS);
  const { errors, ungrouped, letters, matched } = scan;
  const hasTenants = letters.some((letter) => letter.tenant !== undefined);
  const clear = (
    <Button small icon={X} onClick={() => setFilters({ error: '' })}>
      Show all errors
    </Button>
  );
  const empty =
    q === '' && tenant === '' && error === '' ? (
      <EmptyState icon={CircleCheck} title="No open dead letters" />
    ) : (
      <EmptyState title="No dead letter matches" />
    );
  return (
    <>
      <ScannedRange scan={scan} />
      {errors.length > 0 && (
        <Card
          title="Errors"
          description={`Errors that differ only in the numbers and ids in braces are grouped. Select one to act on its dead letters alone.${ungrouped > 0 ? ` ${formatCount(ungrouped)} with rarer errors are not grouped.` : ''}`}
          flush
        >
          <DataTable
            label="Errors"
            rows={errors}
            columns={ERROR_COLUMNS}
            rowKey={({ id }) => id}
            selectedKey={error}
            pageSize={6}
            onRowClick={({ id }) => setFilters({ error: id === error ? '' : id })}
          />
        </Card>
      )}
      <Card
        title={error === '' ? 'Dead letters' : 'Dead letters with the selected error'}
        description={
          matched > letters.length
            ? `The newest ${letters.length} of ${formatCount(matched)}`
            : matched > 0 && plural(matched, 'message')
        }
        actions={error !== '' && clear}
        flush
      >
        <DataTable
          label="Dead letters"
          rows={letters}
          columns={hasTenants ? LETTER_COLUMNS.toSpliced(2, 0, TENANT_COLUMN) : LETTER_COLUMNS}
          rowKey={({ message }) => String(message.offset)}
          selectedKey={offset}
          onRowClick={({ message }) => setFilters({ offset: String(message.offset) })}
          empty={empty}
        />
      </Card>
    </>
  );
}

/** Says so if the group has more dead letters than one scan reads. */
function ScannedRange({ scan: { selection, olderOffset, newerOffset } }: { readonly scan: DeadLetterScan }): ReactNode {
  const [, setFilters] = useFilters(FILTERS);
  if (olderOffset === undefined && newerOffset === undefined) return null;
  const button = (label: string, from: number | undefined): ReactNode => (
    <Button small disabled={from === undefined} onClick={() => setFilters({ from: String(from) }, { push: true })}>
      {label}
    </Button>
  );
  return (
    <Notice
      title="This group has more dead letters than one scan reads"
      action={
        <div className="row">
          {button('Older', olderOffset)}
          {button('Newer', newerOffset)}
        </div>
      }
    >
      Counts and actions cover the offsets {formatCount(selection.fromOffset)} to{' '}
      {formatCount(selection.untilOffset - 1)}.
    </Notice>
  );
}
