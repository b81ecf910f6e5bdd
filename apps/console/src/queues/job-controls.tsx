import type { ReactNode } from 'react';
import type { JobStateName, JobView } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { Ban, RotateCw, Trash2, Zap } from '../ui/icons.js';
import { ActionButton, Badge, type Tone } from '../ui/index.js';
import { aboutName } from './named-list.js';

export const JOB_STATES: Readonly<Record<JobStateName, { readonly label: string; readonly tone: Tone }>> = {
  running: { label: 'Running', tone: 'info' },
  waiting: { label: 'Waiting', tone: 'neutral' },
  delayed: { label: 'Delayed', tone: 'accent' },
  retrying: { label: 'Retrying', tone: 'warning' },
  failed: { label: 'Failed', tone: 'danger' },
  completed: { label: 'Completed', tone: 'success' },
  cancelled: { label: 'Cancelled', tone: 'neutral' },
};

/** Applies to the log-based store. */
export const BLOCKED_KEY = 'A job that is cancelled in a backoff still blocks its key until the backoff ends.';

export function JobState({ state }: Pick<JobView, 'state'>): ReactNode {
  return (
    <Badge dot tone={JOB_STATES[state].tone}>
      {JOB_STATES[state].label}
    </Badge>
  );
}

/** How long the latest attempt took, or has been running. */
export function durationOf({ state, times: { startedAtMs, finishedAtMs } }: JobView): number | undefined {
  const endMs = state === 'running' ? Date.now() : finishedAtMs;
  return startedAtMs === undefined || endMs === undefined ? undefined : Math.max(0, endMs - startedAtMs);
}

interface JobActionsProps {
  readonly queue: string;
  readonly job: JobView;
  /** Only the job store can end a backoff. */
  readonly isStored: boolean;
  readonly small?: boolean;
  readonly onRemoved?: () => void;
}

/** The actions that the job's state allows. */
export function JobActions({ queue, job: { id, state }, isStored, small, onRemoved }: JobActionsProps): ReactNode {
  const common = { small, body: { id } };
  const removal =
    state === 'failed'
      ? 'Its dead letter is discarded, so it can never run again.'
      : 'Its result and output are removed too.';
  const abort = 'handler’s signal is aborted, and its result is discarded.';
  const successor = isStored ? 'A job that waits to follow it is cancelled too.' : '';
  const effect = state === 'running' ? `Its ${abort}` : `It will not start. If it has started meanwhile, its ${abort}`;
  return (
    <div className="row-actions">
      {canRunNow(state, isStored) && (
        <ActionButton
          {...common}
          icon={Zap}
          path={path`/queues/${queue}/job/run-now`}
          success="The job is available now"
        >
          Run now
        </ActionButton>
      )}
      {state === 'failed' && (
        <ActionButton
          {...common}
          icon={RotateCw}
          path={path`/queues/${queue}/job/retry`}
          success="The job was enqueued again"
        >
          Retry
        </ActionButton>
      )}
      {isFinished(state) && (
        <ActionButton
          {...common}
          variant="danger"
          icon={Trash2}
          path={path`/queues/${queue}/job/remove`}
          confirm={{ title: 'Remove this job?', text: aboutName(id, removal), label: 'Remove job' }}
          success="The job was removed"
          onDone={() => onRemoved?.()}
        >
          Remove
        </ActionButton>
      )}
      {!isFinished(state) && (
        <ActionButton
          {...common}
          variant="danger"
          icon={Ban}
          path={path`/queues/${queue}/job/cancel`}
          confirm={{
            title: 'Cancel this job?',
            text: aboutName(
              id,
              `${effect} ${successor} A cancelled job cannot be retried. ${state === 'retrying' && !isStored ? BLOCKED_KEY : ''}`,
            ),
            label: 'Cancel job',
          }}
          success="The job was cancelled"
        >
          Cancel
        </ActionButton>
      )}
    </div>
  );
}

export function canRunNow(state: JobStateName, isStored: boolean): boolean {
  return state === 'delayed' || (state === 'retrying' && isStored);
}

export function isFinished(state: string): boolean {
  return state === 'completed' || state === 'failed' || state === 'cancelled';
}

/** `2 of 5`. A run that was interrupted or postponed is no failure, so a job can exceed its limit. */
export function attemptsText({ attempt, maxAttempts }: JobView): string {
  return maxAttempts === undefined || attempt > maxAttempts ? String(attempt) : `${attempt} of ${maxAttempts}`;
}
