import type { ReactNode } from 'react';
import type { PayloadDraft } from '../../../../libs/console/src/queues/api-types.js';
import { Field, Notice, RevealButton, useMasked } from '../ui/index.js';

const FORMATS = { json: 'JSON.', text: 'Text.', base64: 'Bytes in base64.' };

interface PayloadFieldProps {
  readonly draft: PayloadDraft;
  /** Undefined until the user has typed. */
  readonly value: string | undefined;
  readonly onChange: (text: string) => void;
}

/** Edits a stored payload, or says why that is not possible. */
export function PayloadField({ draft, value, onChange }: PayloadFieldProps): ReactNode {
  const shown = useMasked('text' in draft ? draft.text : '');
  if ('unsupported' in draft) return <Notice title="The payload cannot be edited here">{draft.unsupported}</Notice>;
  if (shown !== draft.text) return <Notice action={<RevealButton />}>Reveal the payload's secrets to edit it.</Notice>;
  const check = draft.hasSchema ? '' : ' The console has no schema for it, so only the worker checks its content.';
  return (
    <Field label="Payload" hint={FORMATS[draft.input] + check}>
      <textarea
        rows={Math.min(16, Math.max(6, draft.text.split('\n').length + 1))}
        spellCheck={false}
        value={value ?? draft.text}
        onChange={({ target }) => onChange(target.value)}
      />
    </Field>
  );
}
