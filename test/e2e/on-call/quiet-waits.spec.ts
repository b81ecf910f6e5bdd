// Runs the shipped rules in promtool, for work that waits while every handler is `up`.
import { expect, it } from '@jest/globals';
import { BROKER_RULES_FILE } from './prometheus.js';
import { type Case, during, one, testRules } from './promtool.js';

const SYNC = 'messaging_destination_name="sync",messaging_consumer_group_name="sync.workers"';
const BACKLOG = 'trunkline_queue_backlog_jobs{messaging_destination_name="sync"}';
const CONSOLE_BACKLOG = 'trunkline_console_queue_backlog_jobs{messaging_destination_name="sync"}';
const OLD_JOB = 'trunkline_problem{kind="old-waiting-job",severity="warning",subject="sync"}';
const HANDLED = `trunkline_messages_handled_total{${SYNC}}`;
const HOLDS = `trunkline_limit_holds_total{${SYNC},trunkline_limit="crm"}`;
const SENT =
  'messaging_client_sent_messages_total{service_name="shop",messaging_operation_name="enqueue",messaging_destination_name="sync"';
const shopProblem = (kind: string, severity: string, subject = 'orders.shop') =>
  `trunkline_problem{kind="${kind}",severity="${severity}",subject="${subject}",service_name="shop"}`;
const SILENT = shopProblem('service-silent', 'warning', 'shop');
const KIND_DEPLOY: Case['series'] = {
  trunkline_console_up: one,
  [shopProblem('handler-not-consuming', 'warning')]: one,
  [shopProblem('group-kinds-differ', 'warning')]: one,
  'trunkline_up{service_name="shop"}': () => 0,
};
const KEYSTORE = '{job="trunkline",listener="SSL",store="keystore"}';

const CASES: readonly Case[] = [
  {
    name: 'the growing backlog of a slowed or paused tenant warns, although most jobs run',
    series: { [BACKLOG]: (at) => 10 * at, [HANDLED]: (at) => 400 * at },
    fired: { 55: [], 63: ['PostponedBacklog sync'] },
  },
  {
    name: 'traffic that rises for hours does not warn while its jobs are running',
    series: { [BACKLOG]: (at) => 10 + at, [`trunkline_messages_in_flight{${SYNC}}`]: (at) => 8 + at },
    fired: { 70: [] },
  },
  {
    name: 'a provider that refuses every request warns, even with five jobs',
    series: { [BACKLOG]: () => 5, [HOLDS]: (at) => 8 * at, [HANDLED]: () => 100 },
    fired: { 9: [], 14: ['FallingBehind sync'] },
  },
  {
    name: 'a hold of an hour warns, although its few jobs wait in the worker',
    series: { [BACKLOG]: () => 3, [HOLDS]: one, [`trunkline_limit_held{${SYNC}}`]: one },
    fired: { 9: [], 14: ['FallingBehind sync'] },
  },
  {
    name: 'a busy queue whose provider refuses a request every few minutes does not warn',
    series: { [BACKLOG]: () => 16, [HOLDS]: (at) => Math.floor(at / 3), [HANDLED]: (at) => 600 * at },
    fired: { 20: [] },
  },
  {
    name: 'one hold of a minute does not warn',
    series: { [BACKLOG]: (at) => (at >= 3 && at < 4 ? 5 : 0), [HOLDS]: (at) => Number(at >= 3) },
    fired: { 20: [] },
  },
  {
    name: 'a limit that is far too low warns, although the jobs wait in the store',
    series: {
      trunkline_console_up: one,
      [OLD_JOB]: one,
      [CONSOLE_BACKLOG]: (at) => 100 + 50 * at,
      'trunkline_console_queue_oldest_waiting_seconds{messaging_destination_name="sync"}': () => 0,
    },
    fired: { 9: [], 12: ['FallingBehind sync'] },
  },
  {
    name: 'without a console, that limit warns too',
    series: {
      [BACKLOG]: (at) => 100 + 50 * at,
      [`trunkline_limit_oldest_postponed_seconds{${SYNC}}`]: (at) => 50 * at,
    },
    fired: { 9: [], 14: ['FallingBehind sync'] },
  },
  {
    name: 'an import that takes two hours at its limit does not warn',
    series: {
      trunkline_console_up: one,
      [OLD_JOB]: during(1, 120),
      [CONSOLE_BACKLOG]: (at) => Math.max(0, 7_200 - 60 * at),
      'trunkline_console_queue_oldest_waiting_seconds{messaging_destination_name="sync"}': (at) => 60 * at,
    },
    fired: { 122: [] },
  },
  {
    name: 'a claim store that fails a tenth of the sends warns',
    series: { [`${SENT}}`]: (at) => 18 * at, [`${SENT},error_type="STORE_UNAVAILABLE"}`]: (at) => 2 * at },
    fired: { 19: [], 28: ['SomeSendsRejected sync'] },
  },
  {
    name: 'a claim store that fails for two minutes does not warn',
    series: { [`${SENT}}`]: (at) => 18 * at, [`${SENT},error_type="STORE_UNAVAILABLE"}`]: (at) => 2 * Math.min(at, 2) },
    fired: { 30: [] },
  },
  {
    name: 'a service that cannot announce itself on a full server is not reported as silent',
    series: {
      trunkline_console_up: one,
      [SILENT]: during(0, 9),
      'trunkline_up{service_name="shop"}': () => 0,
      'trunkline_server_full{service_name="shop"}': one,
    },
    fired: { 9: ['ServerFull shop'] },
  },
  {
    name: 'a service that is no longer scraped either is reported as silent',
    series: { trunkline_console_up: one, [SILENT]: during(2, 11), 'trunkline_up{service_name="shop"}': during(0, 2) },
    fired: { 8: ['ServiceSilent shop'] },
  },
  {
    name: 'a slow deploy of a kind does not page, and warns after a quarter of an hour',
    series: KIND_DEPLOY,
    fired: { 14: [], 17: ['Problem orders.shop'] },
  },
  {
    name: 'another failure of the handler pages during that deploy',
    series: { ...KIND_DEPLOY, [shopProblem('handler-not-consuming', 'critical')]: one },
    fired: { 5: ['HandlerDown orders.shop'] },
  },
  {
    name: 'another failure of the service pages during that deploy',
    series: { ...KIND_DEPLOY, [shopProblem('service-down', 'critical', 'shop')]: one },
    fired: { 5: ['ServiceDown shop'] },
  },
  {
    name: "a table's invalid value warns",
    series: { trunkline_console_up: one, [shopProblem('invalid-table-key', 'warning', 'prices')]: one },
    fired: { 17: ['Problem prices'] },
  },
  {
    name: 'a certificate pages on its last day',
    files: [BROKER_RULES_FILE],
    series: {
      [`trunkline_certificate_expiring${KEYSTORE}`]: one,
      [`trunkline_certificate_expiry_timestamp_seconds${KEYSTORE}`]: () => 86_400 + 300,
    },
    fired: { 4: ['CertificateExpiring '], 6: ['CertificateExpiring ', 'CertificateLastDay '] },
  },
  {
    name: 'a certificate that is valid for a day and was just renewed does not page',
    files: [BROKER_RULES_FILE],
    series: {
      [`trunkline_certificate_expiring${KEYSTORE}`]: () => 0,
      [`trunkline_certificate_expiry_timestamp_seconds${KEYSTORE}`]: () => 86_000,
    },
    fired: { 6: [] },
  },
];

it.each(CASES)(
  '$name',
  async (scenario) => {
    expect(await testRules(scenario)).toContain('SUCCESS');
  },
  120_000,
);
