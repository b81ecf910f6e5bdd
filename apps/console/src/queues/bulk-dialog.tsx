import { useQuery } from '@tanstack/react-query';
import { type ReactNode, useState } from 'react';
import type {
  BulkAction,
  BulkResult,
  JobDryRun,
  JobTarget,
} from '../../../../libs/console/src/queues/bulk-api-types.js';
import { postJson } from '../api/client.js';
import { path } from '../api/index.js';
import { refreshQueries } from '../api/queries.js';
import { Breakdown, ConfirmDialog, Facts, Loaded, Notice, Progress, formatCount, plural, toast } from '../ui/index.js';
import { useMounted } from '../ui/use-mounted.js';
import { BLOCKED_KEY } from './job-controls.js';

/** A request stays within a proxy's timeout, and within the default body limit of a Nest app. */
const JOBS_PER_REQUEST = 200;

const WORDING: Readonly<Record<BulkAction, Readonly<Record<'verb' | 'done' | 'effect', string>>>> = {
  runNow: {
    verb: 'Run',
    done: 'Released',
    effect: 'Their delays and backoffs end now. Pauses and limits still apply.',
  },
  cancel: { verb: 'Cancel', done: 'Cancelled', effect: 'A cancelled job cannot be retried.' },
  retry: { verb: 'Retry', done: 'Retried', effect: 'Each is enqueued again, and its dead letter is closed.' },
  remove: { verb: 'Remove', done: 'Removed', effect: 'Their dead letters are discarded, so they can never run again.' },
};
const SHARE_LABELS = [
  ['state', 'State'],
  ['kind', 'Kind'],
  ['tenant', 'Tenant'],
  ['set', 'Set'],
  ['error', 'Error'],
] as const;

interface BulkDialogProps {
  readonly queue: string;
  readonly isStored: boolean;
  readonly action: BulkAction;
  /** The ids of a selection, or a filter. */
  readonly scope: object;
  readonly onDone: () => void;
  readonly onClose: () => void;
}

/** Does a dry run, and then acts on exactly the jobs that it counted. */
export function BulkDialog({ queue, isStored, action, scope, onDone, onClose }: BulkDialogProps): ReactNode {
  const dryRun = useQuery({
    queryKey: ['dry-run', queue, action, scope],
    queryFn: () => postJson<JobDryRun>(path`/queues/${queue}/jobs/dry-run`, { ...scope, action }),
    gcTime: 0,
    staleTime: Infinity,
  });
  const jobs = dryRun.data?.jobs ?? [];
  const { sent, isRunning, error, run } = useBatches(queue, action, jobs);
  const { verb, effect } = WORDING[action];
  return (
    <ConfirmDialog
      wide
      title={`${verb} ${dryRun.data ? plural(jobs.length, 'job') : 'jobs'}${action === 'runNow' ? ' now' : ''}?`}
      confirmLabel={`${verb} jobs`}
      variant={action === 'cancel' || action === 'remove' ? 'danger' : 'primary'}
      disabled={jobs.length === 0}
      busy={isRunning}
      error={error}
      onConfirm={() => void run().then((isDone) => isDone && onDone())}
      onClose={onClose}
    >
      <p>
        {effect} Only the jobs that are counted here are affected. One that starts or finishes meanwhile is skipped.
      </p>
      <Loaded query={dryRun}>{(data) => <DryRun queue={queue} action={action} {...data} />}</Loaded>
      {!isStored && jobs.some(({ state }) => state === 'retrying') && <Notice tone="warning">{BLOCKED_KEY}</Notice>}
      {(isRunning || sent > 0) && (
        <>
          <Progress label="Jobs processed" value={sent / jobs.length} />
          <p className="muted small">
            {formatCount(sent)} of {formatCount(jobs.length)} processed. Closing this dialog stops the action.
          </p>
        </>
      )}
    </ConfirmDialog>
  );
}

interface Batches {
  readonly sent: number;
  readonly isRunning: boolean;
  readonly error: Error | null;
  /** Resolves with true if it has finished and the dialog is still open. After an error, it continues with the rest. */
  readonly run: () => Promise<boolean>;
}

function useBatches(queue: string, action: BulkAction, jobs: readonly JobTarget[]): Batches {
  const [state, setState] = useState({ sent: 0, changed: 0, isRunning: false, error: null as Error | null });
  const isOpen = useMounted();
  const run = async (): Promise<boolean> => {
    let { sent, changed } = state;
    try {
      while (sent < jobs.length && isOpen.current) {
        setState({ sent, changed, isRunning: true, error: null });
        const body = { action, jobs: jobs.slice(sent, sent + JOBS_PER_REQUEST), confirm: true };
        changed += (await postJson<BulkResult>(path`/queues/${queue}/jobs/apply`, body)).changed;
        sent += body.jobs.length;
      }
    } catch (reason) {
      setState({ sent, changed, isRunning: false, error: reason as Error });
      if (!isOpen.current) toast((reason as Error).message, 'danger');
      return false;
    } finally {
      refreshQueries();
    }
    const skipped = sent > changed ? `, and skipped ${formatCount(sent - changed)} that had changed` : '';
    const stopped = sent < jobs.length ? `. Stopped before the other ${formatCount(jobs.length - sent)}` : '';
    toast(`${WORDING[action].done} ${plural(changed, 'job')}${skipped}${stopped}`);
    return isOpen.current;
  };
  return { ...state, run };
}

function DryRun(props: JobDryRun & Pick<BulkDialogProps, 'queue' | 'action'>): ReactNode {
  const { queue, action, jobs, shares, excluded, successors, hasMore } = props;
  const running = shares.state.find(({ name }) => name === 'running')?.count;
  const breakdowns = SHARE_LABELS.filter(([field]) => shares[field].length > 0).map(
    ([field, label]) => [label, <Breakdown key={field} shares={shares[field]} total={jobs.length} />] as const,
  );
  return (
    <>
      <Facts
        items={[
          ['Queue', queue],
          ...breakdowns,
          ['Left out', excluded > 0 && `${plural(excluded, 'job')} in another state, or without an id`],
        ]}
      />
      {running !== undefined && (
        <Notice tone="warning" title={`This includes ${plural(running, 'running job')}`}>
          Their signals are aborted, and their results are discarded.
        </Notice>
      )}
      {successors > 0 && (
        <Notice tone="warning" title={`This also cancels ${plural(successors, 'later job')}`}>
          Each was enqueued with <code>ifExists: 'after'</code>, and waits for one of these jobs to finish.
        </Notice>
      )}
      {action === 'cancel' && shares.set.length > 0 && (
        <Notice tone="warning">A sealed set runs its final job once none of its members is unfinished.</Notice>
      )}
      {hasMore && (
        <Notice tone="warning" title="More jobs match">
          These are the oldest. Repeat the action for the others.
        </Notice>
      )}
    </>
  );
}
