import type { KeyboardEvent, ReactNode } from 'react';
import { formatCompact } from './format.js';
import { Search } from './icons.js';

interface FieldProps {
  readonly label: string;
  readonly hint?: ReactNode;
  readonly error?: string | undefined;
  /** Takes the free width of a toolbar. */
  readonly grow?: boolean;
  /** One `input`, `select` or `textarea`. */
  readonly children: ReactNode;
}

export function Field({ label, hint, error, grow = false, children }: FieldProps): ReactNode {
  return (
    <div className={`field${grow ? ' grow' : ''}${error ? ' invalid' : ''}`}>
      <label>
        <span>{label}</span>
        {children}
      </label>
      {error && (
        <span className="small toned tone-danger" role="alert">
          {error}
        </span>
      )}
      {!error && hint && <span className="small muted">{hint}</span>}
    </div>
  );
}

interface InputProps<Value> {
  readonly label: string;
  readonly value: Value;
  readonly onChange: (value: Value) => void;
}

/** A number input would report invalid text as empty, so this one passes the text on for the server to check. */
export function IntegerField({ label, value, onChange }: InputProps<string>): ReactNode {
  return (
    <Field label={label} grow>
      <input inputMode="numeric" value={value} onChange={({ target }) => onChange(target.value)} />
    </Field>
  );
}

/** A filter box. The `/` key focuses the first one on the screen. */
export function SearchInput({ label, value, onChange }: InputProps<string>): ReactNode {
  return (
    <div className="search">
      <Search />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        spellCheck={false}
        value={value}
        onChange={({ target }) => onChange(target.value)}
      />
      <kbd aria-hidden>/</kbd>
    </div>
  );
}

export function Checkbox({ label, value, onChange }: InputProps<boolean>): ReactNode {
  return (
    <label className="checkbox">
      <input type="checkbox" checked={value} onChange={({ target }) => onChange(target.checked)} />
      {label}
    </label>
  );
}

interface TabsProps<Id extends string> {
  readonly label: string;
  readonly tabs: readonly { readonly id: Id; readonly label: string; readonly count?: number | null | undefined }[];
  readonly value: string;
  readonly onChange: (id: Id) => void;
}

/** A tab list. The arrow keys move between its tabs. */
export function Tabs<Id extends string>({ label, tabs, value, onChange }: TabsProps<Id>): ReactNode {
  const selected = Math.max(
    0,
    tabs.findIndex(({ id }) => id === value),
  );
  const onKeyDown = ({ key, currentTarget }: KeyboardEvent): void => {
    if (key !== 'ArrowLeft' && key !== 'ArrowRight') return;
    const next = (selected + (key === 'ArrowLeft' ? tabs.length - 1 : 1)) % tabs.length;
    onChange(tabs[next]!.id);
    currentTarget.querySelectorAll('button')[next]?.focus();
  };
  return (
    <div className="tabs" role="tablist" aria-label={label} onKeyDown={onKeyDown}>
      {tabs.map((tab, index) => (
        <button
          key={tab.id}
          type="button"
          role="tab"
          aria-selected={index === selected}
          tabIndex={index === selected ? 0 : -1}
          onClick={() => onChange(tab.id)}
        >
          {tab.label}
          {typeof tab.count === 'number' && <span className="tab-count">{formatCompact(tab.count)}</span>}
        </button>
      ))}
    </div>
  );
}
