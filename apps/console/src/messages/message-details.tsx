import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import type { MessageView } from '../../../../libs/console/src/payloads/api-types.js';
import { useApi, withParams } from '../api/index.js';
import { Workflow } from '../ui/icons.js';
import {
  ButtonLink,
  CopyButton,
  Drawer,
  Facts,
  Loaded,
  Time,
  formatDateTime,
  formatTime,
  plural,
  HeaderValue,
} from '../ui/index.js';
import { flowHref } from './links.js';
import { KindBadge } from './message-kind.js';
import { Payload, bytesText } from './payload.js';

interface DetailsProps {
  readonly message: MessageView;
  readonly onLoadAll?: (() => void) | undefined;
}

/** Everything about one stored message: where it is, its payload and its headers. */
export function MessageDetails({ message, onLoadAll }: DetailsProps): ReactNode {
  const { channel, partition, offset, timestampMs, id, key, headers, omittedHeaders } = message;
  const isSearchable = key !== null && key.text !== '' && !key.isHex && !key.isTruncated;
  const place = (
    <>
      <Link href={withParams('/messages', { channel })}>{channel}</Link>
      <span className="muted">{` · partition ${partition} · offset ${offset}`}</span>
    </>
  );
  const time = (
    <>
      {formatDateTime(timestampMs) + formatTime(timestampMs).slice(8)}
      <span className="muted">
        {' · '}
        <Time ms={timestampMs} />
      </span>
    </>
  );
  const keyFact = key && (
    <Copyable text={bytesText(key)} label="Copy key">
      {isSearchable && <Link href={withParams('/messages', { key: key.text })}>Find all</Link>}
    </Copyable>
  );
  return (
    <div className="stack">
      <Facts
        items={[
          ['Kind', <KindBadge key="kind" kind={message.kind} />],
          ['Channel', place],
          ['Event kind', message.eventKind],
          ['Version', message.version],
          ['Time', time],
          ['Key', keyFact],
          ['ID', id === undefined ? null : <Copyable text={id} label="Copy ID" />],
        ]}
      />
      <section className="payload" aria-label="Payload">
        <h3>Payload</h3>
        <Payload payload={message.payload} onLoadAll={onLoadAll} />
      </section>
      <section className="payload" aria-label="Headers">
        <h3>Headers</h3>
        {headers.length === 0 ? (
          <p className="muted">None</p>
        ) : (
          <div className="message-headers mono">
            <Facts
              items={headers.map((header) => [
                header.name,
                <HeaderValue key={header.name} name={header.name} text={bytesText(header)} />,
              ])}
            />
          </div>
        )}
        {omittedHeaders > 0 && <p className="muted small">{plural(omittedHeaders, 'more header')} not shown</p>}
      </section>
    </div>
  );
}

function Copyable(props: { readonly text: string; readonly label: string; readonly children?: ReactNode }): ReactNode {
  return (
    <span className="copyable">
      <code>{props.text}</code>
      <CopyButton text={props.text} label={props.label} />
      {props.children}
    </span>
  );
}

interface DrawerProps {
  /** `channel/partition/offset`. */
  readonly position: string;
  readonly onClose: () => void;
  readonly hasFlowLink?: boolean;
}

/** Loads the message at a position and shows it in a drawer. */
export function MessageDrawer({ position, onClose, hasFlowLink = true }: DrawerProps): ReactNode {
  const [channel, partition, offset] = position.split('/');
  const [isFull, setFull] = useState(false);
  const params = { channel, partition, offset, full: isFull || undefined };
  const query = useApi<MessageView>('/messages/record', { params, refreshMs: false, keepPrevious: true });
  const footer = hasFlowLink && query.data && (
    <ButtonLink variant="primary" icon={Workflow} href={flowHref(query.data)}>
      Show flow
    </ButtonLink>
  );
  return (
    <Drawer title="Message" onClose={onClose} footer={footer}>
      <Loaded query={query}>
        {(message) => <MessageDetails message={message} onLoadAll={isFull ? undefined : () => setFull(true)} />}
      </Loaded>
    </Drawer>
  );
}
