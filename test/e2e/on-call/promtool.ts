import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { RULES_FILE } from './prometheus.js';

/** A series' value at a time in minutes. Undefined means that it is absent. */
export type Values = (minute: number) => number | undefined;

export interface Scenario {
  /** Default: the rules for services. */
  readonly files?: readonly string[];
  readonly series: Record<string, Values>;
  /** By minute: all alerts that have fired until then, as `name subject`. */
  readonly fired: Record<number, readonly string[]>;
}

export interface Case extends Scenario {
  readonly name: string;
}

export const one: Values = () => 1;
export const during =
  (from: number, until: number, value = 1): Values =>
  (minute) =>
    minute >= from && minute < until ? value : undefined;

/** One scrape in every three minutes is disturbed, so that each wait of that length includes one. */
const isDisturbed = (minute: number) => minute % 3 === 2.5;

/** How each environment changes the scenario's series. All must raise the same alerts. The first has no label. */
const ENVIRONMENTS: Record<string, (name: string, valueAt: Values) => Values> = {
  '': (_, valueAt) => valueAt,
  'missed-scrapes': (_, valueAt) => (at) => (isDisturbed(at) ? undefined : valueAt(at)),
  'failed-checks': (name, valueAt) => (at) => {
    if (!isDisturbed(at) || !/^trunkline_(console|problem)/.test(name)) return valueAt(at);
    if (name.includes('server-unreachable')) return valueAt(at);
    return name.startsWith('trunkline_console_up') && valueAt(at) !== undefined ? 0 : undefined;
  },
};

/** The series of a further environment, whose outage and console must not affect the others. */
const STAGING: [string, Values][] = [
  ['trunkline_console_up{env="staging"}', () => 0],
  ['trunkline_problem{env="staging",kind="server-unreachable",subject="redis"}', () => 1],
];

const FIRED = 'max_over_time(ALERTS{alertstate="firing",env!="staging"}[1d])';
/**
 * The value of `ALERTS_FOR_STATE` is the time at which an alert's wait has begun. One query for all environments would
 * exceed promtool's limit of samples.
 */
const firedTwice = (env: string, minutes: number) =>
  `changes((ALERTS_FOR_STATE{env="${env}"} and ignoring (alertstate) ALERTS{env="${env}",alertstate="firing"})[${minutes}m:30s]) > 0`;

export function withLabel(series: string, name: string, value: string): string {
  if (value === '') return series;
  return series.includes('{') ? series.replace('{', `{${name}="${value}",`) : `${series}{${name}="${value}"}`;
}

/**
 * Runs the shipped rules with their real waits, in one Prometheus that scrapes every environment each 30 s.
 * Resolves with promtool's report, which says `SUCCESS` if each raised the scenario's alerts without an interruption.
 */
export async function testRules({ files = [RULES_FILE], series, fired }: Scenario): Promise<string> {
  const lastMinute = Math.max(...Object.keys(fired).map(Number));
  const minutes = Array.from({ length: 2 * lastMinute + 1 }, (_, at) => at / 2);
  const scraped = Object.entries(ENVIRONMENTS).flatMap(([env, change]) =>
    Object.entries(series).map(([name, valueAt]) => [withLabel(name, 'env', env), change(name, valueAt)] as const),
  );
  const expectations = Object.entries(fired).map(([minute, alerts]) => ({
    expr: `count by (env, alertname, subject) (${FIRED})`,
    eval_time: `${minute}m`,
    exp_samples: Object.keys(ENVIRONMENTS).flatMap((env) =>
      alerts.map((alert) => {
        const [name, subject = ''] = alert.split(/ (.*)/);
        const labels = withLabel(`{alertname="Trunkline${name}"}`, 'subject', subject);
        return { labels: withLabel(labels, 'env', env), value: 1 };
      }),
    ),
  }));
  const test = {
    interval: '30s',
    input_series: [...scraped, ...STAGING].map(([name, valueAt]) => ({
      series: name,
      values: minutes.map((minute) => valueAt(minute) ?? 'stale').join(' '),
    })),
    promql_expr_test: [
      ...expectations,
      ...Object.keys(ENVIRONMENTS).map((env) => ({
        expr: firedTwice(env, lastMinute),
        eval_time: `${lastMinute}m`,
        exp_samples: [],
      })),
    ],
  };
  const folder = mkdtempSync(join(tmpdir(), 'trunkline-promtool-'));
  const file = join(folder, 'test.json');
  const rule_files = files.map((each) => resolve(each));
  writeFileSync(file, JSON.stringify({ rule_files, evaluation_interval: '30s', tests: [test] }));
  const report = await new Promise<string>((done) =>
    execFile('promtool', ['test', 'rules', file], (error, stdout) => done(stdout + (error?.message ?? ''))),
  );
  rmSync(folder, { recursive: true });
  return report;
}
