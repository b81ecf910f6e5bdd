// The tables and the chart of docs/performance.md, filled from the rows that `npm run bench -- --documented` has saved.

/** @typedef {(suite: string, name: string, system: string) => number} Figure */

const BROKER = 'broker, group-commit';
const NEST_REDIS = "Nest's Redis transport";
const NEST_KAFKA = "Nest's Kafka transport";

/** @type {(value: number, digits: number) => string} */
const rounded = (value, digits) => value.toLocaleString('en', { maximumSignificantDigits: digits });
/** @type {(ms: number) => string} */
const formatMs = (ms) => ms.toFixed(ms < 10 ? 2 : 1);

/** Each line of a table is its label, whether the system flushes, and its arguments for the table's `cells`. */
const LATENCY_LINES = [
  ['Call: broker', 'No', 'calls', 'reply', 'broker'],
  ['Call: Redis', 'No', 'calls', 'reply', 'redis'],
  [`Call: ${NEST_REDIS}`, 'No', 'calls', 'reply', NEST_REDIS],
  ['Enqueue: broker', 'Yes', 'jobs', 'enqueue', 'broker'],
  ['Enqueue: Redis', 'Yes', 'jobs', 'enqueue', 'redis'],
  ['Enqueue: BullMQ', 'Yes', 'jobs', 'enqueue', 'BullMQ'],
  ['Job: broker', 'Yes', 'jobs', 'to handler', 'broker'],
  ['Job: Redis', 'Yes', 'jobs', 'to handler', 'redis'],
  ['Job: BullMQ', 'Yes', 'jobs', 'to handler', 'BullMQ'],
  ['Event: broker', 'Yes', 'events', 'to handler', 'broker'],
  ['Event: Redis', 'Yes', 'events', 'to handler', 'redis'],
  [`Event: ${NEST_REDIS}`, 'No', 'events', 'to handler', "floor (Nest's unstored events)"],
];

const JOB_LINES = [
  ['Broker', 'Yes', BROKER],
  ['Redis', 'Yes', 'redis, appendfsync always'],
  ['BullMQ', 'Yes', 'BullMQ, appendfsync always'],
  ['Broker, `flush=os`', 'No', 'broker, os'],
  ['Redis', 'No', 'redis'],
  ['BullMQ', 'No', 'BullMQ'],
];

const OPERATION_LINES = [
  ['Jobs under a `globalConcurrency` of 5', 'No', 'a globalConcurrency of 5'],
  ['Jobs under a named limit that does not bind', 'No', 'a rate limit that does not bind'],
  ['Pages of 50 jobs with payloads', 'No', 'a page of 50 jobs with payloads'],
  ['Jobs that report progress', 'No', 'jobs that report progress'],
  ['Failed jobs, retried together', 'No', 'retrying all failed jobs'],
  ['Failed jobs, retried one by one', 'No', 'retrying one job at a time'],
];

const EVENT_LINES = [
  ['Broker', 'Yes', BROKER],
  ["Nest's RabbitMQ transport", 'Yes', "Nest's RabbitMQ transport"],
  ['Broker, `flush=os`', 'No', 'broker, os'],
  ['Redis', 'No', 'redis'],
  [NEST_KAFKA, 'No', NEST_KAFKA],
  ['NATS JetStream, without Nest', 'No', 'NATS JetStream'],
];

const SMALL_CALLS = ['calls', 'call', 'calls, 64 in flight'];
const LARGE_CALLS = ['call-throughput', 'call of 10 kB', 'calls of 10 kB, 32 in flight'];
const CALL_LINES = [
  ['Broker', 'No', 'one node', ...SMALL_CALLS],
  ['Broker, `record: false`', 'No', 'one node, record: false', ...SMALL_CALLS],
  ['Redis', 'No', 'Redis', ...SMALL_CALLS],
  ...[NEST_REDIS, "Nest's NATS transport", "Nest's TCP transport", NEST_KAFKA].map((peer) => [
    peer,
    'No',
    peer,
    ...SMALL_CALLS,
  ]),
  ['10 kB: Redis', 'No', 'Redis', ...LARGE_CALLS],
  [`10 kB: ${NEST_REDIS}`, 'No', NEST_REDIS, ...LARGE_CALLS],
];

const LOG_LINES = [
  ['Broker', 'Yes', 'group-commit'],
  ['Broker, `flush=os`', 'No', 'os'],
  ['Apache Kafka', 'No', 'Apache Kafka'],
];

const inFlightTable = (title, suite, subject, lines) => ({
  title,
  columns: ['1 send in flight', '200'],
  lines,
  cells: (figure, system) =>
    [1, 200].map((sends) => rounded(figure(suite, `${subject}, ${sends} in flight`, system), 3)),
});

/** The tables by the heading that they stand under. `cells` gets a `Figure`, followed by a line's arguments. */
const TABLES = {
  Latency: {
    title: 'Median, ms',
    columns: ['200 a second', '1,000'],
    lines: LATENCY_LINES,
    cells: (figure, pattern, time, system) =>
      [200, 1000].map((rate) => formatMs(figure('everyday', `local ${pattern} ${rate}/s: ${time} p50`, system))),
  },
  Jobs: inFlightTable('Jobs a second', 'jobs-in-flight', 'tracked jobs', JOB_LINES),
  'Operations on jobs': {
    title: 'Per second',
    columns: ['Broker', 'Redis', 'BullMQ'],
    lines: OPERATION_LINES,
    cells: (figure, name) =>
      ['broker', 'redis', 'BullMQ'].map((system) => rounded(figure('job-operations', name, system), 3)),
  },
  Starts: {
    title: 'Milliseconds',
    columns: ['Broker', 'Redis', 'BullMQ'],
    lines: [['From the launch to the first job', 'No', 'launch to the first job']],
    cells: (figure, name) =>
      ['broker', 'redis', 'BullMQ'].map((system) => rounded(figure('cold-start', name, system), 3)),
  },
  Events: inFlightTable('Events a second', 'events-in-flight', 'events', EVENT_LINES),
  Calls: {
    title: 'Calls',
    columns: ['Median, ms', 'p99, ms', 'Per second'],
    lines: CALL_LINES,
    cells: (figure, system, suite, latency, rate) => [
      ...['p50', 'p99'].map((percentile) =>
        formatMs(figure(suite, `${latency} ${percentile}, 1 in flight`, system) / 1e3),
      ),
      rounded(figure(suite, rate, system), 3),
    ],
  },
  'The broker against Apache Kafka': {
    title: 'MB/s',
    columns: ['One node: produce', 'Consume', 'Three nodes: produce', 'Consume'],
    lines: LOG_LINES,
    cells: (figure, system) =>
      ['one node: produce', 'one node: consume', 'three nodes: produce', 'three nodes: consume'].map((load) =>
        rounded(figure('log-throughput', `${load}, 100 x 1 KB a batch`, system), 3),
      ),
  },
};

/**
 * Looks up a system's result, whether a row has it as Trunkline's own or as the yardstick.
 *
 * @type {(rows: object[]) => Figure}
 */
export const figuresOf = (rows) => (suite, name, system) => {
  const named = rows.filter((row) => row.suite === suite && row.name === name);
  const value =
    named.find(({ mode }) => mode === system)?.ours ??
    named.find(({ yardstick }) => yardstick === system)?.yardstickValue;
  if (typeof value !== 'number')
    throw new Error(`the suite ${suite} has no result "${name}" for ${system}, so that system was missing or left out`);
  return value;
};

/**
 * Replaces the first table of each section. The rest of the page stays as it is.
 *
 * @type {(page: string, figure: Figure) => string}
 */
export function withTables(page, figure) {
  const sections = page.split(/^(?=## )/m);
  const formatLine = (cells) => `| ${cells.join(' | ')} |\n`;
  for (const [heading, { title, columns, lines, cells }] of Object.entries(TABLES)) {
    const index = sections.findIndex((section) => section.startsWith(`## ${heading}\n`) && /^\|/m.test(section));
    if (index === -1) throw new Error(`the page has no table under the heading "${heading}"`);
    const table = [
      formatLine([title, 'Flushes', ...columns]),
      `|---|---|${'--:|'.repeat(columns.length)}\n`,
      ...lines.map(([label, flushes, ...names]) => formatLine([label, flushes, ...cells(figure, ...names)])),
    ];
    sections[index] = sections[index].replace(/(^\|.*\n)+/m, () => table.join(''));
  }
  return sections.join('');
}

const CHART = /^```mermaid\nxychart-beta[^`]*```$/m;

/**
 * Replaces a page's chart with the jobs a second of the systems that flush.
 *
 * @type {(page: string, figure: Figure) => string}
 */
export function withChart(page, figure) {
  if (!CHART.test(page)) throw new Error('a page lacks its Mermaid block that starts with "xychart-beta"');
  const bars = [1, 200].flatMap((sends) =>
    JOB_LINES.filter(([, flushes]) => flushes === 'Yes').map(([label, , system]) => ({
      label: `"${label}, ${sends} in flight"`,
      rate: Number(figure('jobs-in-flight', `tracked jobs, ${sends} in flight`, system).toPrecision(3)),
    })),
  );
  const rates = bars.map(({ rate }) => rate);
  const chart = [
    '```mermaid',
    'xychart-beta horizontal',
    '  title "Tracked jobs a second, with every write flushed"',
    `  x-axis [${bars.map(({ label }) => label).join(', ')}]`,
    // By default, the axis would start at the lowest rate.
    `  y-axis 0 --> ${Math.max(...rates)}`,
    `  bar [${rates.join(', ')}]`,
    '```',
  ];
  return page.replace(CHART, chart.join('\n'));
}
