// Runs the shipped rules in promtool with their real waits, for the cases that would take hours on a stage.
import { readFileSync } from 'node:fs';
import { expect, it } from '@jest/globals';
import { parse } from 'yaml';
import { anchorsOf } from '../../examples/markdown.js';
import { BROKER_RULES_FILE, RULES_FILE } from './prometheus.js';
import { type Case, type Values, during, one, testRules } from './promtool.js';

interface Rule {
  readonly alert: string;
  readonly for?: string;
  readonly annotations: { readonly description?: string; readonly runbook_url?: string };
}

const ORDERS = 'messaging_destination_name="orders",messaging_consumer_group_name="orders.billing"';
const EMAILS = 'messaging_destination_name="emails",messaging_consumer_group_name="emails.workers"';
const QUOTE = 'messaging_destination_name="quote",messaging_consumer_group_name="quote.responders"';
const REQUEST = 'messaging_operation_name="request",messaging_destination_name';
const SENT =
  'messaging_client_sent_messages_total{service_name="shop",messaging_operation_name="enqueue",messaging_destination_name="emails"';
const problem = (kind: string, subject: string) =>
  `trunkline_problem{kind="${kind}",severity="critical",subject="${subject}"}`;
const dueRun = (schedule: string) =>
  `trunkline_console_queue_oldest_waiting_seconds{messaging_destination_name="${schedule}"}`;
const BEHIND = 'trunkline_problem{kind="subscriber-behind",severity="warning",subject="orders.billing"}';
const LAG = `trunkline_console_group_lag_messages{${ORDERS}}`;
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
    name: 'a lost quorum pages once, and not for each service',
    series: {
      'trunkline_problem{kind="quorum-lost",severity="critical",subject="cluster"}': one,
      'trunkline_up{service_name="billing"}': () => 0,
    },
    fired: { 2: ['QuorumLost cluster'], 30: ['QuorumLost cluster'] },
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
  {
    name: 'stopped services page on time',
    series: {
      trunkline_console_up: one,
      [problem('queue-without-workers', 'emails')]: one,
      [problem('group-without-members', 'orders.billing')]: one,
      [problem('call-without-responders', 'quote')]: one,
    },
    fired: { 2: [], 4: ['NoWorkers emails', 'NoSubscribers orders.billing', 'NoResponders quote'] },
  },
  {
    name: 'a brief outage does not page, and does not restart the wait of another alert',
    series: {
      trunkline_console_up: (at) => Number(at !== 3),
      [problem('server-unreachable', 'redis')]: during(3, 3.5),
      [problem('handler-not-consuming', 'orders.billing')]: (at) => (at >= 1 && at !== 3 ? 1 : undefined),
    },
    fired: { 5: ['HandlerDown orders.billing'] },
  },
  {
    name: 'a worker that starts after 90 s does not page',
    series: { trunkline_console_up: one, [problem('queue-without-workers', 'emails')]: during(5, 6.5) },
    fired: { 15: [] },
  },
  {
    name: 'a long rolling deploy does not page for the handlers that it closes',
    series: Object.fromEntries(
      Array.from({ length: 10 }, (_, instance): [string, Values] => [
        `trunkline_handler_up{service_name="billing",instance="${instance}"}`,
        (at) => (at > 5 + instance ? undefined : Number(at < 5 + instance)),
      ]),
    ),
    fired: { 20: [] },
  },
  {
    name: 'a run that stays due warns, unless its schedule is paused or another alert names the cause',
    series: {
      trunkline_console_up: one,
      [dueRun('shop.due.schedule')]: (at) => 60 * at,
      [dueRun('shop.held.schedule')]: (at) => 60 * at,
      'trunkline_problem{kind="handler-paused",subject="shop.held.schedule.workers",paused="true"}': one,
      [dueRun('shop.hung.schedule')]: (at) => 60 * at,
      [problem('handler-not-consuming', 'shop.hung.schedule.workers')]: one,
    },
    fired: { 14: ['ScheduleOverdue shop.due.schedule', 'HandlerDown shop.hung.schedule.workers'] },
  },
  {
    name: 'one burst into a full queue does not alert',
    series: {
      [`${SENT}}`]: (at) => 10 * at,
      [`${SENT},error_type="QUEUE_FULL"}`]: (at) => (at < 5 ? 1 : 5_000),
    },
    fired: { 40: [] },
  },
  {
    name: 'a paused queue that has filled up only warns',
    series: { [`${SENT},error_type="QUEUE_FULL"}`]: (at) => 60 * at, [`trunkline_handler_paused{${EMAILS}}`]: one },
    fired: { 25: ['SomeSendsRejected emails'] },
  },
  {
    name: 'the sends that fail in an outage do not page again',
    series: {
      [`${SENT},error_type="ENGINE_UNAVAILABLE"}`]: (at) => 60 * at,
      'trunkline_up{service_name="shop"}': () => 0,
    },
    fired: { 25: ['ServiceDown shop'] },
  },
  {
    name: 'jobs that poll for half an hour do not alert when their traffic begins',
    series: {
      'trunkline_queue_backlog_jobs{messaging_destination_name="emails"}': (at) => 10 * Math.min(at, 30),
      [`messaging_client_consumed_messages_total{${EMAILS}}`]: (at) => 300 * at,
      [`trunkline_messages_handled_total{${EMAILS}}`]: (at) => 10 * Math.max(0, at - 30),
    },
    fired: { 90: [] },
  },
  {
    name: "the broker's alerts stay with their cluster",
    files: [BROKER_RULES_FILE],
    series: {
      'kafka_controller_kafkacontroller_activecontrollercount{job="trunkline"}': one,
      'kafka_server_replicamanager_underminisrpartitioncount{job="trunkline"}': one,
      'kafka_server_replicamanager_underreplicatedpartitions{job="trunkline"}': one,
    },
    fired: { 6: ['UnderMinIsr ', 'UnderReplicatedPartitions '] },
  },
];

it.each(CASES)(
  '$name',
  async (scenario) => {
    expect(await testRules(scenario)).toContain('SUCCESS');
  },
  120_000,
);

it.each([RULES_FILE, BROKER_RULES_FILE])('every alert of %s has a description', (file) => {
  const rules: Rule[] = parse(readFileSync(file, 'utf8')).groups.flatMap((group: { rules: Rule[] }) => group.rules);
  expect(rules.filter((rule) => 'alert' in rule && rule.annotations.description === undefined)).toEqual([]);
});

it.each([RULES_FILE, BROKER_RULES_FILE])('no alert of %s advises a drain, which pauses the queue', (file) => {
  const rules: Rule[] = parse(readFileSync(file, 'utf8')).groups.flatMap((group: { rules: Rule[] }) => group.rules);
  expect(rules.filter((rule) => 'alert' in rule && /drain/i.test(rule.annotations.description ?? ''))).toEqual([]);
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
