import type { ReactNode } from 'react';
import type { SendRequest, SendableContract } from '../../../../libs/console/src/send/api-types.js';
import { Field } from '../ui/index.js';

export type JobDraft = Readonly<Record<'delaySeconds' | 'priority' | 'kind' | 'tenant' | 'set', string>>;

export const BLANK_JOB: JobDraft = { delaySeconds: '', priority: '', kind: '', tenant: '', set: '' };

interface JobFieldsProps {
  readonly contract: SendableContract;
  readonly draft: JobDraft;
  readonly onEdit: (changes: Partial<JobDraft>) => void;
}

/** The part of the send form that applies to a queue. */
export function JobFields({ contract: { priorityLevels, isTracked }, draft, onEdit }: JobFieldsProps): ReactNode {
  const bind = (field: keyof JobDraft) => ({
    value: draft[field],
    onChange: ({ target }: { readonly target: { readonly value: string } }) => onEdit({ [field]: target.value }),
  });
  const name = (label: string, field: keyof JobDraft): ReactNode => (
    <Field label={label} grow>
      <input placeholder="Optional" spellCheck={false} {...bind(field)} />
    </Field>
  );
  return (
    <>
      <div className="toolbar">
        <Field label="Delay in seconds">
          <input type="number" min={0} step="any" placeholder="0" {...bind('delaySeconds')} />
        </Field>
        {priorityLevels > 1 && (
          <Field label="Priority">
            <select {...bind('priority')}>
              <option value="">Normal (lowest)</option>
              {Array.from({ length: priorityLevels - 1 }, (_, at) => (
                <option key={at} value={at + 1}>
                  {at === 0 ? '1 (highest)' : at + 1}
                </option>
              ))}
            </select>
          </Field>
        )}
      </div>
      <div className="toolbar">
        {name('Kind', 'kind')}
        {name('Tenant', 'tenant')}
        {isTracked && name('Set', 'set')}
      </div>
    </>
  );
}

export function jobOptionsOf({ delaySeconds, priority, kind, tenant, set }: JobDraft): Partial<SendRequest> {
  return {
    ...(Number(delaySeconds) > 0 && { delayMs: Math.round(Number(delaySeconds) * 1_000) }),
    ...(priority !== '' && { priority: Number(priority) }),
    ...(kind !== '' && { kind }),
    ...(tenant !== '' && { tenant }),
    ...(set !== '' && { set }),
  };
}
