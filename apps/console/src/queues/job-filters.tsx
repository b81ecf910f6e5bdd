import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import { Button, Field } from '../ui/index.js';
import { filteredJobsHref } from './links.js';

export const NAME_FIELDS = ['kind', 'tenant', 'set'] as const;
export const NAME_LABELS = { kind: 'Kind', tenant: 'Tenant', set: 'Set' } as const;

type NameField = keyof typeof NAME_LABELS;
export type Names = Readonly<Record<NameField, string>>;

interface JobNameLinkProps {
  readonly queue: string;
  readonly field: NameField;
  readonly name: string;
}

/** Opens the jobs of a kind, a tenant or a set. */
export function JobNameLink({ queue, field, name }: JobNameLinkProps): ReactNode {
  return (
    <Link className="job-name" title={name} href={filteredJobsHref(queue, field, name)} onClick={() => scrollTo(0, 0)}>
      {name}
    </Link>
  );
}

export function JobFilters({
  names,
  onChange,
}: {
  readonly names: Names;
  readonly onChange: (names: Names) => void;
}): ReactNode {
  const [draft, setDraft] = useState(names);
  return (
    <form
      className="toolbar"
      onSubmit={(event) => {
        event.preventDefault();
        onChange(draft);
      }}
    >
      {NAME_FIELDS.map((field) => (
        <Field key={field} label={NAME_LABELS[field]} grow>
          <input
            placeholder="Any"
            spellCheck={false}
            value={draft[field]}
            onChange={({ target }) => setDraft({ ...draft, [field]: target.value })}
          />
        </Field>
      ))}
      <Button type="submit">Filter</Button>
      {Object.values(names).some((name) => name !== '') && (
        <Button onClick={() => onChange({ kind: '', tenant: '', set: '' })}>Clear</Button>
      )}
    </form>
  );
}
