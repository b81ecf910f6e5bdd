import { Ban, RotateCw, Trash2, Zap } from 'lucide-react';
import type { ReactNode } from 'react';
import type { JobStateName, JobView } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { ActionButton, Badge, type Tone, plural } from '../ui/index.js';

export const JOB_STATES: Readonly<Record<JobStateName, { readonly label: string; readonly tone: Tone }>> = {
  running: { label: 'Running', tone: 'info' },
  waiting: { label: 'Waiting', tone: 'neutral' },
  delayed: { label: 'Delayed', tone: 'accent' },
  retrying: { label: 'Retrying', tone: 'warning' },
  failed: { label: 'Failed', tone: 'danger' },
  completed: { label: 'Completed', tone: 'success' },
  cancelled: { label: 'Cancelled', tone: 'neutral' },
};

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
  readonly small?: boolean;
}

/** The actions that the job's state allows. */
export function JobActions({ queue, job: { id, state }, small }: JobActionsProps): ReactNode {
  const common = { small, body: { id } };
  const effect =
    state === 'running' ? 'Its handler’s signal is aborted, and its result is discarded.' : 'It will not start again.';
  return (
    <div className="row-actions">
      {state === 'delayed' && (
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
      {state !== 'failed' && state !== 'completed' && state !== 'cancelled' && (
        <ActionButton
          {...common}
          variant="danger"
          icon={Ban}
          path={path`/queues/${queue}/job/cancel`}
          confirm={{
            title: 'Cancel this job?',
            text: (
              <>
                <p className="mono wrap">{id}</p>
                <p>{effect} A cancelled job cannot be retried.</p>
              </>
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

/** Removes all jobs in a finished state. It is absent for any other state. */
export function CleanButton({ queue, state }: { readonly queue: string; readonly state: string }): ReactNode {
  if (state !== 'completed' && state !== 'failed' && state !== 'cancelled') return undefined;
  return (
    <ActionButton<{ readonly removed: number }>
      variant="danger"
      icon={Trash2}
      path={path`/queues/${queue}/clean`}
      body={{ state }}
      confirm={{
        title: `Remove all ${state} jobs of ${queue}?`,
        text: 'Their results and output are removed with them. Dead letters stay.',
        label: 'Remove jobs',
      }}
      success={({ removed }) => `Removed ${plural(removed, 'job')}`}
    >
      Clean
    </ActionButton>
  );
}
