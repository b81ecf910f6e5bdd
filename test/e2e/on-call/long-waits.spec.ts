// Runs the shipped rules in promtool with their real waits, for the cases that would take hours on a stage.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { parse, stringify } from 'yaml';
import { anchorsOf } from '../../examples/markdown.js';
import { RULES_FILE } from './prometheus.js';

/** A series' value at a time in minutes. Undefined means that it is absent. */
type Values = (minute: number) => number | undefined;

interface Rule {
  readonly alert: string;
  readonly for?: string;
  readonly annotations: { readonly runbook_url?: string };
}

interface Case {
  readonly name: string;
  /** Default: the rules for services. */
  readonly files?: readonly string[];
  readonly series: Record<string, Values>;
  /** By minute: all alerts that have fired until then, as `name subject`. */
  readonly fired: Record<number, readonly string[]>;
}

const one: Values = () => 1;
const during =
  (from: number, until: number, value = 1): Values =>
  (minute) =>
    minute >= from && minute < until ? value : undefined;
const ORDERS = 'messaging_destination_name="orders",messaging_consumer_group_name="orders.billing"';
const EMAILS = 'messaging_destination_name="emails",messaging_consumer_group_name="emails.workers"';
const QUOTE = 'messaging_destination_name="quote",messaging_consumer_group_name="quote.responders"';
const REQUEST = 'messaging_operation_name="request",messaging_destination_name';
const BEHIND = 'trunkline_problem{kind="subscriber-behind",severity="warning",subject="orders.billing"}';
const LAG = `trunkline_console_group_lag_messages{${ORDERS}}`;
const BROKER_RULES_FILE = 'apps/broker/deploy/prometheus-alerts.yaml';
const LOSSES: Case['series'] = {
  'trunkline_server_full{service_name="shop"}': one,
  [`trunkline_messages_missed_total{${ORDERS}}`]: () => 3,
  [`trunkline_dead_letters_expired_total{${ORDERS}}`]: () => 3,
};

const CASES: readonly Case[] = [
  {
    name: 'a falling lag alerts only after an hour',
    series: { trunkline_console_up: one, [BEHIND]: during(11, 99), [LAG]: (at) => (at < 10 ? 0 : 100_000 - 100 * at) },
    fired: { 68: [], 74: ['FallingBehind orders.billing'] },
  },
  {
    name: 'a burst in every hour does not alert',
    series: {
      trunkline_console_up: one,
      [BEHIND]: (at) => during(11, 40)(at % 60),
      [LAG]: (at) => (at % 60 < 10 ? 0 : Math.max(0, 40 - (at % 60)) * 100),
    },
    fired: { 180: [] },
  },
  {
    name: 'a constant lag alerts',
    series: { trunkline_console_up: one, [BEHIND]: one, [LAG]: () => 500 },
    fired: { 9: [], 12: ['FallingBehind orders.billing'] },
  },
  {
    name: 'a check that fails every few minutes does not hide a lag, and warns too',
    series: {
      trunkline_console_up: (at) => Number(at % 4 > 0),
      'trunkline_problem{kind="check-failed",subject="Subscribers"}': (at) => (at % 4 > 0 ? undefined : 1),
      [BEHIND]: (at) => (at % 4 > 0 ? 1 : undefined),
      [LAG]: () => 500,
    },
    fired: { 17: ['FallingBehind orders.billing', 'CheckFailed Subscribers'] },
  },
  {
    name: 'without a console, a busy subscriber with a small lag does not alert',
    series: {
      [`trunkline_group_lag_messages{${ORDERS}}`]: () => 40,
      [`trunkline_messages_in_flight{${ORDERS}}`]: () => 16,
      [`messaging_client_consumed_messages_total{${ORDERS}}`]: (at) => 6_000 * at,
    },
    fired: { 90: [] },
  },
  {
    name: "without a console, the services' own metrics report failures, stalls and backlogs, but not invalid requests",
    series: {
      [`messaging_client_consumed_messages_total{${EMAILS},error_type="Error"}`]: (at) => 60 * at,
      [`trunkline_messages_dead_lettered_total{${EMAILS}}`]: (at) => 12 * at,
      [`messaging_client_consumed_messages_total{${QUOTE},error_type="NO_FUNDS"}`]: (at) => 60 * at,
      [`trunkline_requests_rejected_total{${QUOTE}}`]: (at) => 60 * at,
      [`messaging_client_sent_messages_total{${REQUEST}="quote",error_type="REMOTE"}`]: (at) => 60 * at,
      [`messaging_client_sent_messages_total{${REQUEST}="lookup",error_type="NO_RESPONDER"}`]: (at) => 60 * at,
      [`trunkline_handler_stalled_seconds{${ORDERS}}`]: (at) => 60 * at,
      [`trunkline_handler_stalled_seconds{${EMAILS}}`]: (at) => 60 * at,
      [`trunkline_group_lag_messages{${ORDERS}}`]: (at) => 10 * at,
      'trunkline_queue_backlog_jobs{messaging_destination_name="exports"}': (at) => at,
      'trunkline_queue_oldest_waiting_seconds{messaging_destination_name="exports"}': (at) => 60 * at,
      'trunkline_outbox_oldest_waiting_seconds{service_name="shop"}': (at) => 60 * at,
      'trunkline_up{service_name="shop"}': (at) => Number(at < 5),
      'trunkline_up{service_name="mail"}': () => 0,
    },
    fired: {
      18: [
        'HandlerFailing emails.workers',
        'DeadLetters emails.workers',
        'CallFailing lookup',
        'HandlerStalled orders.billing',
        'JobStalled emails.workers',
        'FallingBehind orders.billing',
        'FallingBehind exports',
        'OutboxStalled shop',
        'ServiceDown mail',
      ],
    },
  },
  {
    name: 'a worker that is busy with long jobs does not alert, whichever instance has the oldest',
    series: {
      [`trunkline_handler_stalled_seconds{${EMAILS},instance="1"}`]: (at) => 60 * (at % 10),
      [`trunkline_handler_stalled_seconds{${EMAILS},instance="2"}`]: (at) => 60 * ((at + 5) % 10),
    },
    fired: { 90: [] },
  },
  {
    name: 'a pause warns once after two hours, and never pages',
    series: {
      trunkline_console_up: one,
      'trunkline_problem{kind="handler-paused",severity="warning",subject="emails.workers",paused="true"}': one,
      'trunkline_problem{kind="queue-without-workers",severity="critical",subject="emails",paused="true"}': one,
      [`trunkline_handler_paused{${EMAILS}}`]: one,
      [`trunkline_handler_stalled_seconds{${EMAILS}}`]: (at) => 60 * at,
    },
    fired: { 118: [], 122: ['Paused emails'] },
  },
  {
    name: 'a console alerts when it disappears, but not when it is replaced',
    series: {
      'trunkline_console_up{instance="1"}': during(0, 10),
      'trunkline_console_up{instance="2"}': during(12, 30),
    },
    fired: { 33: [], 37: ['ConsoleMissing console'] },
  },
  {
    name: 'an outage pages once, and not for each service or handler',
    series: {
      'trunkline_problem{kind="server-unreachable",severity="critical",subject="redis"}': one,
      'trunkline_up{service_name="billing"}': () => 0,
      [`trunkline_handler_up{service_name="billing",${ORDERS}}`]: () => 0,
      'trunkline_outbox_oldest_waiting_seconds{service_name="billing"}': (at) => 60 * at,
    },
    fired: { 30: ['ServerUnreachable redis'] },
  },
  {
    name: 'a handler that is not consuming pages once, by its name',
    series: {
      'trunkline_problem{kind="handler-not-consuming",subject="orders.billing",service_name="billing"}': one,
      'trunkline_up{service_name="billing"}': () => 0,
    },
    fired: { 30: ['HandlerDown orders.billing'] },
  },
  {
    name: 'a full server pages once for a service',
    series: {
      'trunkline_server_full{service_name="shop",instance="1"}': one,
      'trunkline_server_full{service_name="shop",instance="2"}': one,
      'trunkline_up{service_name="shop"}': () => 0,
    },
    fired: { 30: ['ServerFull shop'] },
  },
  {
    name: 'dead letters that expired before the first scrape alert',
    series: { [`trunkline_dead_letters_expired_total{${ORDERS}}`]: () => 3 },
    fired: { 2: ['DeadLettersExpired orders.billing'] },
  },
  {
    name: "the broker's rules alone still report a full server and losses",
    files: [BROKER_RULES_FILE],
    series: LOSSES,
    fired: { 5: ['ServerFull ', 'MessagesMissed ', 'DeadLettersExpired '] },
  },
  {
    name: 'both files together report each of those once',
    files: [BROKER_RULES_FILE, RULES_FILE],
    series: LOSSES,
    fired: { 5: ['ServerFull shop', 'MessagesMissed orders.billing', 'DeadLettersExpired orders.billing'] },
  },
  {
    name: 'a failed check and an idle call that has lost its responders warn, but a retired call does not',
    series: {
      'trunkline_problem{kind="check-failed",severity="warning",subject="Queues"}': one,
      'trunkline_problem{kind="call-without-responders",severity="warning",subject="retired"}': one,
      'trunkline_console_group_members{messaging_consumer_group_name="retired.responders"}': () => 0,
      'trunkline_problem{kind="call-without-responders",severity="warning",subject="quote"}': during(5, 99),
      'trunkline_console_group_members{messaging_consumer_group_name="quote.responders"}': (at) => Number(at < 5),
    },
    fired: { 30: ['CheckFailed Queues', 'Problem quote'] },
  },
];

const folder = mkdtempSync(join(tmpdir(), 'trunkline-promtool-'));
afterAll(() => rmSync(folder, { recursive: true }));

it.each(CASES)('$name', ({ files = [RULES_FILE], series, fired }) => {
  const minutes = Array.from({ length: 2 * Math.max(...Object.keys(fired).map(Number)) + 1 }, (_, at) => at / 2);
  const test = {
    interval: '30s',
    input_series: Object.entries(series).map(([name, valueAt]) => ({
      series: name,
      values: minutes.map((minute) => valueAt(minute) ?? 'stale').join(' '),
    })),
    promql_expr_test: Object.entries(fired).map(([minute, alerts]) => ({
      expr: 'count by (alertname, subject) (max_over_time(ALERTS{alertstate="firing"}[1d]))',
      eval_time: `${minute}m`,
      exp_samples: alerts.map((alert) => ({
        labels: alert.replace(/(\w+) (.*)/, '{alertname="Trunkline$1",subject="$2"}').replace(',subject=""', ''),
        value: 1,
      })),
    })),
  };
  const file = join(folder, 'test.yaml');
  writeFileSync(
    file,
    stringify({ rule_files: files.map((each) => resolve(each)), evaluation_interval: '30s', tests: [test] }),
  );
  const { stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  expect(stdout + stderr).toContain('SUCCESS');
});

it('every alert waits, and links to its own section of the reference', () => {
  const rules: Rule[] = parse(readFileSync(RULES_FILE, 'utf8')).groups[0].rules;
  const alerts = rules.filter((rule) => 'alert' in rule);
  const anchors = anchorsOf(readFileSync('docs/reference/alerts.md', 'utf8')).filter((each) =>
    each.startsWith('trunkline'),
  );
  expect(alerts.map((rule) => [rule.alert.toLowerCase(), rule.for, rule.annotations.runbook_url])).toEqual(
    anchors.map((anchor) => [anchor, expect.any(String), `node_modules/trunkline/docs/reference/alerts.md#${anchor}`]),
  );
});
