import type { ReactNode } from 'react';
import type { BytesView, PayloadContent, PayloadView } from '../../../../libs/console/src/payloads/api-types.js';
import { Badge, Button, CodeBlock, Facts, Notice, formatBytes } from '../ui/index.js';
import './messages.css';

const FORMAT_NAMES = { json: 'JSON', text: 'Text', hex: 'Binary' } as const;
const HEX_ROW_BYTES = 16;

interface PayloadProps {
  readonly payload: PayloadView;
  /** Loads more of a payload that was cut. */
  readonly onLoadAll?: (() => void) | undefined;
}

/** A decoded payload, or the reason why there is none to show. */
export function Payload({ payload, onLoadAll }: PayloadProps): ReactNode {
  switch (payload.format) {
    case 'tombstone':
      return <Notice title="Tombstone">This message has no value. In a compacted topic it deletes its key.</Notice>;
    case 'undefined':
      return <Notice tone="neutral">No value.</Notice>;
    case 'hidden':
      return <Notice title="The payload is hidden">It is not shown, because {payload.reason}.</Notice>;
    case 'claim':
      return (
        <div className="payload">
          <Notice title="The payload is in a claim store">The console does not read that store.</Notice>
          <Facts
            items={[
              ['Key in the store', <code key="key">{payload.key}</code>],
              ['Size', formatBytes(payload.bytes)],
              ['SHA-256', <code key="hash">{payload.sha256}</code>],
            ]}
          />
        </div>
      );
    default:
      return <Content payload={payload} onLoadAll={onLoadAll} />;
  }
}

function Content({ payload, onLoadAll }: PayloadProps & { readonly payload: PayloadContent }): ReactNode {
  const { format, text, bytes, isTruncated, decodedAs, note } = payload;
  const loadAll = onLoadAll && (
    <Button small onClick={onLoadAll}>
      Load more
    </Button>
  );
  return (
    <div className="payload">
      <div className="row small muted">
        <Badge>{decodedAs === undefined ? FORMAT_NAMES[format] : 'Protobuf'}</Badge>
        {decodedAs !== undefined && <code className="wrap">{decodedAs}</code>}
        <span>{formatBytes(bytes)}</span>
      </div>
      {note !== undefined && <Notice tone="warning">{note}</Notice>}
      {text === '' ? (
        <Notice tone="neutral">The payload is empty.</Notice>
      ) : (
        <CodeBlock text={format === 'hex' ? hexDump(text) : text} isJson={format === 'json'} />
      )}
      {isTruncated && <Notice action={loadAll}>Only the beginning of this payload is shown.</Notice>}
    </div>
  );
}

/** Rows of offset, bytes and their printable ASCII characters. */
function hexDump(hex: string): string {
  const rows: string[] = [];
  for (let offset = 0; offset * 2 < hex.length; offset += HEX_ROW_BYTES) {
    const pairs = hex.slice(offset * 2, (offset + HEX_ROW_BYTES) * 2).match(/../g) ?? [];
    const ascii = String.fromCodePoint(...pairs.map((pair) => Number.parseInt(pair, 16))).replaceAll(/[^ -~]/g, '.');
    rows.push(`${offset.toString(16).padStart(6, '0')}  ${pairs.join(' ').padEnd(HEX_ROW_BYTES * 3)}${ascii}`);
  }
  return rows.join('\n');
}

/** A key or header value as one string. */
export function bytesText({ text, isHex, isTruncated }: BytesView): string {
  return `${isHex ? '0x' : ''}${text}${isTruncated ? '…' : ''}`;
}
