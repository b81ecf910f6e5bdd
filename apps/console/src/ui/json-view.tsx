import { type ReactNode, useMemo, useState } from 'react';
import { Button, CopyButton } from './button.js';
import { formatCount } from './format.js';
import { RevealButton, hasSecrets, useMasked } from './secrets.js';

/** Longer text is cut until the user asks for all of it, and is then shown without highlighting. */
const PREVIEW_LENGTH = 20_000;
const TOKEN = /("(?:[^"\\]|\\.)*":?|-?\d[\d.eE+-]*|true|false|null)/;

function classOf(token: string): string {
  if (token.startsWith('"')) return token.endsWith(':') ? 'json-key' : 'json-string';
  return /^[tfn]/.test(token) ? 'json-literal' : 'json-number';
}

function highlight(json: string): ReactNode {
  return json.split(TOKEN).map((part, index) =>
    index % 2 === 0 ? (
      part
    ) : (
      <span key={index} className={classOf(part)}>
        {part}
      </span>
    ),
  );
}

/** Preformatted text, such as a stack trace, with a copy button. */
export function CodeBlock(props: { readonly text: string; readonly isJson?: boolean }): ReactNode {
  const { isJson = false } = props;
  const text = useMasked(props.text);
  const [isExpanded, setExpanded] = useState(false);
  const isLong = text.length > PREVIEW_LENGTH;
  const content = useMemo(() => {
    if (isLong) return isExpanded ? text : text.slice(0, PREVIEW_LENGTH);
    return isJson ? highlight(text) : text;
  }, [text, isJson, isLong, isExpanded]);
  return (
    <div className="code-block">
      <pre tabIndex={0}>{content}</pre>
      <CopyButton text={text} />
      {hasSecrets(props.text) && <RevealButton />}
      {isLong && !isExpanded && (
        <Button small onClick={() => setExpanded(true)}>
          Show all {formatCount(text.length)} characters
        </Button>
      )}
    </div>
  );
}

/** A value as indented, highlighted JSON. */
export function JsonView({ value }: { readonly value: unknown }): ReactNode {
  const text = useMemo(() => JSON.stringify(value ?? null, null, 2), [value]);
  return <CodeBlock text={text} isJson />;
}
