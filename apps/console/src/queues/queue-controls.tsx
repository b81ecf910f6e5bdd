import type { ReactNode } from 'react';
import type { QueueStats, ScheduleStats } from '../../../../libs/console/src/queues/api-types.js';
import { path } from '../api/index.js';
import { Pause, Play, Zap } from '../ui/icons.js';
import { ActionButton, Badge } from '../ui/index.js';

export function isSchedule(stats: QueueStats | ScheduleStats): stats is ScheduleStats {
  return 'title' in stats;
}

export function titleOf(stats: QueueStats | ScheduleStats): string {
  return isSchedule(stats) ? stats.title : stats.name;
}

/** Shortens `every 90000 ms` to `every 1m 30s`. Nothing is rounded, because the editor starts with this text. */
export function recurrenceOf({ when }: Pick<ScheduleStats, 'when'>): string | undefined {
  return when?.replace(/^every (\d+) ms$/, (_, digits: string) => {
    const ms = Number(digits);
    if (ms < 60_000) return `every ${ms / 1_000} s`;
    const whole = (unitMs: number): number => Math.floor(ms / unitMs);
    const parts = { d: whole(86_400_000), h: whole(3_600_000) % 24, m: whole(60_000) % 60, s: (ms % 60_000) / 1_000 };
    return ['every', ...Object.entries(parts).flatMap(([unit, count]) => (count > 0 ? count + unit : []))].join(' ');
  });
}

export function QueueStatus({ stats }: { readonly stats: QueueStats }): ReactNode {
  const { isPaused, workers, unfinished = 0, groupError, pausesError } = stats;
  if (isPaused)
    return (
      <Badge dot tone="warning">
        Paused
      </Badge>
    );
  if (groupError !== undefined || isPaused === undefined)
    return <Badge title={groupError ?? pausesError}>Unknown</Badge>;
  if (workers === 0)
    return (
      <Badge dot tone={unfinished > 0 ? 'danger' : 'warning'}>
        No workers
      </Badge>
    );
  if (stats.oldestWaiting?.tenant?.settings.isPaused === true)
    return (
      <Badge dot tone="warning">
        Tenant paused
      </Badge>
    );
  return (
    <Badge dot tone={unfinished > 0 ? 'info' : 'success'}>
      {unfinished > 0 ? 'Busy' : 'Idle'}
    </Badge>
  );
}

export function PauseButton({ stats, small }: { readonly stats: QueueStats; readonly small?: boolean }): ReactNode {
  const title = titleOf(stats);
  if (stats.isPaused) {
    return (
      <ActionButton
        key="resume"
        small={small}
        icon={Play}
        path={path`/queues/${stats.name}/resume`}
        success={`Resumed ${title}`}
      >
        Resume
      </ActionButton>
    );
  }
  const text = isSchedule(stats)
    ? 'No run starts until you resume the schedule. A run in progress finishes.'
    : 'No worker starts another job until you resume the queue. Running jobs finish, and new jobs are still accepted.';
  return (
    <ActionButton
      key="pause"
      small={small}
      icon={Pause}
      path={path`/queues/${stats.name}/pause`}
      confirm={{ title: `Pause ${title}?`, text, label: 'Pause' }}
      success={`Paused ${title}`}
    >
      Pause
    </ActionButton>
  );
}

export function RunScheduleButton({
  stats,
  small,
}: {
  readonly stats: ScheduleStats;
  readonly small?: boolean;
}): ReactNode {
  const start =
    stats.isPaused || stats.workers === 0 ? 'once the schedule is active again' : 'after any run in progress';
  return (
    <ActionButton
      small={small}
      icon={Zap}
      path={path`/queues/${stats.name}/run`}
      confirm={{
        title: `Run ${stats.title} now?`,
        text: `One extra run starts ${start}. The regular times stay the same.`,
        label: 'Run now',
      }}
      success={`Requested a run of ${stats.title}`}
    >
      Run now
    </ActionButton>
  );
}

/** The age of the oldest unfinished job. */
export function ageOf({ oldestAtMs }: QueueStats): number | undefined {
  return oldestAtMs === undefined ? undefined : Math.max(0, Date.now() - oldestAtMs);
}
