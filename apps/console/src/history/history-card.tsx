import type { ReactNode } from 'react';
import type { History } from '../../../../libs/console/src/history/api-types.js';
import { useApi } from '../api/index.js';
import {
  Card,
  Chart,
  Loaded,
  Tabs,
  type Tone,
  formatCompact,
  formatCount,
  formatDateTime,
  formatDuration,
  useFilters,
} from '../ui/index.js';
import './history.css';

const HOUR_MS = 3_600_000;
const RANGES = [
  { id: '1', label: 'Hour' },
  { id: '6', label: '6 hours' },
  { id: '24', label: 'Day' },
];
const WORDS = {
  queue: { unit: 'attempts', wait: 'Age of the oldest waiting job', peak: 'Longest sampled' },
  call: { unit: 'requests', wait: 'Mean duration of a request', peak: 'Slowest minute' },
};

type Values = History['waitMs'];

interface HistoryCardProps {
  readonly title?: string;
  readonly path: string;
  readonly of: keyof typeof WORDS;
  /** The open dead letters that the same screen shows. */
  readonly deadLetters?: number | undefined;
}

/** Throughput, failures and waiting time, for up to a day. */
export function HistoryCard({ title = 'History', path, of, deadLetters }: HistoryCardProps): ReactNode {
  const [{ hours }, setFilters] = useFilters({ hours: '24' });
  const range = RANGES.find(({ id }) => id === hours)?.id ?? '24';
  const query = useApi<History>(path);
  const shown = query.data && latest(query.data, Number(range) * HOUR_MS);
  return (
    <Card
      title={title}
      description={
        shown &&
        `Since ${formatDateTime(shown.fromMs).slice(0, -3)}. The console keeps up to a day while it runs. The last minute is incomplete.`
      }
      actions={<Tabs label="Period" tabs={RANGES} value={range} onChange={(id) => setFilters({ hours: id })} />}
    >
      <Loaded query={query}>{() => shown && <Charts history={shown} of={of} deadLetters={deadLetters} />}</Loaded>
    </Card>
  );
}

interface ChartsProps extends Pick<HistoryCardProps, 'of' | 'deadLetters'> {
  readonly history: History;
}

function Charts({ history, of, deadLetters }: ChartsProps): ReactNode {
  const { fromMs, stepMs, succeeded, failed, waitMs } = history;
  const { unit, wait, peak } = WORDS[of];
  // A further point ends the last step.
  const timesMs = Array.from({ length: waitMs.length + 1 }, (_, step) => fromMs + step * stepMs);
  const chart = (title: string, summary: string, label: string, values: Values, tone: Tone): ReactNode => (
    <div>
      <h3>{title}</h3>
      {known(values).length === 0 ? (
        <p className="muted small">Nothing was reported in this period.</p>
      ) : (
        <>
          <p className="muted small">{summary}</p>
          <Chart
            isStepped
            label={title}
            height={140}
            timesMs={timesMs}
            series={[{ label, tone, values: [...values, values.at(-1) ?? null] }]}
            format={values === waitMs ? formatDuration : formatCompact}
          />
        </>
      )}
    </div>
  );
  const total = (values: Values): string => formatCount(known(values).reduce((sum, value) => sum + value, 0));
  // Dead letters come from the server. They may be events, precede this period, or follow a worker's latest report.
  const missesDeadLetters = of === 'queue' && deadLetters !== 0 && total(failed) === '0';
  const missing = deadLetters === undefined ? 'No failure was reported' : 'The open dead letters are not in this chart';
  const failures = missesDeadLetters ? missing : `${total(failed)} failed`;
  return (
    <div className="history-charts">
      {chart('Throughput', `${total(succeeded)} succeeded`, `Successful ${unit} per minute`, succeeded, 'success')}
      {chart('Failures', failures, `Failed ${unit} per minute`, failed, 'danger')}
      {chart('Waiting time', `${peak}: ${formatDuration(Math.max(...known(waitMs)))}`, wait, waitMs, 'accent')}
    </div>
  );
}

function latest(history: History, periodMs: number): History {
  const { fromMs, stepMs, succeeded, failed, waitMs } = history;
  const skipped = Math.max(0, waitMs.length - periodMs / stepMs);
  return {
    ...history,
    fromMs: fromMs + skipped * stepMs,
    succeeded: succeeded.slice(skipped),
    failed: failed.slice(skipped),
    waitMs: waitMs.slice(skipped),
  };
}

function known(values: Values): number[] {
  return values.filter((value) => value !== null);
}
