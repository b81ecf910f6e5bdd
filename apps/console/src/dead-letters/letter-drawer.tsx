import type { ReactNode } from 'react';
import { Link } from 'wouter';
import type { DeadLetterDetails, DeadLetterSelection } from '../../../../libs/console/src/dead-letters/api-types.js';
import { useApi, useReadOnly } from '../api/index.js';
import { flowHref } from '../messages/links.js';
import { Payload, bytesText } from '../messages/payload.js';
import { jobHref } from '../queues/links.js';
import { Workflow, Redo2, Trash2 } from '../ui/icons.js';
import {
  Button,
  ButtonLink,
  CodeBlock,
  Drawer,
  Facts,
  Loaded,
  Notice,
  formatBytes,
  formatCount,
  formatDateTime,
  HeaderValue,
} from '../ui/index.js';
import { LetterStatus } from './columns.js';
import type { Resolution } from './resolve-dialog.js';

interface LetterDrawerProps {
  readonly group: string;
  readonly offset: string;
  readonly onResolve: (kind: Resolution, selection: DeadLetterSelection) => void;
  readonly onClose: () => void;
}

export function LetterDrawer({ group, offset, onResolve, onClose }: LetterDrawerProps): ReactNode {
  const query = useApi<DeadLetterDetails>('/dead-letters/letter', { params: { group, offset } });
  const disabled = useReadOnly() || query.data?.status !== 'open';
  const message = query.data?.message;
  const resolve = (kind: Resolution): void => {
    if (message === undefined) return;
    onResolve(kind, {
      group,
      fromOffset: message.offset,
      untilOffset: message.offset + 1,
      newestAtMs: message.timestampMs,
    });
  };
  const footer = message && (
    <>
      <ButtonLink icon={Workflow} href={flowHref(message)}>
        Show flow
      </ButtonLink>
      <span className="grow" />
      <Button variant="danger" icon={Trash2} disabled={disabled} onClick={() => resolve('discard')}>
        Discard…
      </Button>
      <Button variant="primary" icon={Redo2} disabled={disabled} onClick={() => resolve('redrive')}>
        Redrive…
      </Button>
    </>
  );
  return (
    <Drawer wide title={`Dead letter ${offset}`} footer={footer} onClose={onClose}>
      <Loaded query={query}>{(details) => <Details {...details} />}</Loaded>
    </Drawer>
  );
}

function Details(details: DeadLetterDetails): ReactNode {
  const { message, status, error, origin, attempts, redrives, firstFailedMs, truncatedFromBytes, job } = details;
  return (
    <>
      <Notice tone="danger" title={<span className="wrap">{error.name || error.code}</span>}>
        <span className="wrap">{error.text}</span>
      </Notice>
      {truncatedFromBytes !== undefined && (
        <Notice tone="warning" title="This dead letter cannot be redriven">
          Its message had {formatBytes(truncatedFromBytes)}, and only the beginning was stored.
        </Notice>
      )}
      <Facts
        items={[
          ['Status', <LetterStatus key="status" status={status} />],
          ['Code', error.code],
          ['Version', message.version],
          ['Key', message.key && <span className="mono wrap">{bytesText(message.key)}</span>],
          [
            'Job',
            job && (
              <Link className="mono wrap" href={jobHref(job.queue, job.id)}>
                {job.id}
              </Link>
            ),
          ],
          ['Origin', `${origin.channel}, partition ${origin.partition}, offset ${formatCount(origin.offset)}`],
          ['Attempts', attempts === 0 ? 'None: the handler did not run' : attempts],
          ['Earlier redrives', redrives > 0 && redrives],
          ['First failure', firstFailedMs > 0 && formatDateTime(firstFailedMs)],
          ['Dead-lettered', formatDateTime(message.timestampMs)],
        ]}
      />
      <h3>Stack trace</h3>
      {error.stack === undefined ? (
        <p className="muted">
          {message.payload.format === 'hidden' ? 'It is hidden with the payload.' : 'The error had none.'}
        </p>
      ) : (
        <CodeBlock text={error.stack} />
      )}
      <h3>Payload</h3>
      <Payload payload={message.payload} />
      <h3>Headers</h3>
      <Facts
        items={message.headers
          .filter(({ name }) => !/^tl-(error|origin)-/.test(name))
          .map((header) => [
            header.name,
            <span key={header.name} className="mono wrap">
              <HeaderValue name={header.name} text={bytesText(header)} />
            </span>,
          ])}
      />
    </>
  );
}
