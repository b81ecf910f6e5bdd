import { type ReactNode, useState } from 'react';
import { Link } from 'wouter';
import { typedName } from '../../../../libs/console/src/core/copied-text.js';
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

export interface NameDraft {
  /** The text of the fields, which may not be applied yet. */
  readonly texts: Names;
  readonly names: Names;
  readonly edit: (field: NameField, text: string) => void;
  readonly apply: (names?: Names) => void;
}

/** What the user types into the filters. It starts again from `applied` whenever that changes. */
export function useNameDraft(applied: Names, onApply: (names: Names) => void): NameDraft {
  const key = JSON.stringify(applied);
  const [draft, setDraft] = useState<{ key: string; texts: Names }>();
  if (draft !== undefined && draft.key !== key) setDraft(undefined);
  const texts = draft?.texts ?? mapNames(applied, (name) => (typedName(name) === name ? name : `"${name}"`));
  const typed = mapNames(texts, typedName);
  const apply = (names = typed): void => {
    setDraft(undefined);
    onApply(names);
  };
  return { texts, names: typed, edit: (field, text) => setDraft({ key, texts: { ...texts, [field]: text } }), apply };
}

function mapNames({ kind, tenant, set }: Names, convert: (name: string) => string): Names {
  return { kind: convert(kind), tenant: convert(tenant), set: convert(set) };
}

export function JobFilters({ texts, edit, apply }: NameDraft): ReactNode {
  return (
    <form
      className="toolbar"
      onSubmit={(event) => {
        event.preventDefault();
        apply();
      }}
    >
      {NAME_FIELDS.map((field) => (
        <Field key={field} label={NAME_LABELS[field]} grow>
          <input
            placeholder="Any"
            spellCheck={false}
            value={texts[field]}
            onChange={({ target }) => edit(field, target.value)}
          />
        </Field>
      ))}
      <Button type="submit">Filter</Button>
      {Object.values(texts).some((name) => name !== '') && (
        <Button onClick={() => apply({ kind: '', tenant: '', set: '' })}>Clear</Button>
      )}
    </form>
  );
}
