// Generates the capability table in docs/engines.md from the results of the conformance suite. The test reporter imports
// this source file before anything is built, so it must not import workspace code.
import { readFileSync, writeFileSync } from 'node:fs';
import {
  EXCEPTIONS,
  type EngineName,
  GUARANTEES,
  type Guarantee,
  PATTERNS,
  exceptionOf,
} from './guarantees/declared.ts';

/** The result of a complete run of the suite on one engine. */
export interface Proof {
  /** The features that the engine claims and the suite tested. */
  readonly claims: string;
  /** The sections of the suite that it passed. */
  readonly passed: string;
}
export type Proofs = Readonly<Record<string, Proof>>;

const FILE = 'test/conformance/proved.json';
const PAGE = 'docs/engines.md';
const BEGIN = '<!-- Generated from test/conformance/proved.json by npm test and npm run test:engines. -->\n\n';
const END = '\n<!-- End of the generated table. -->';

interface Column {
  readonly name: EngineName;
  readonly title: string;
  readonly needs: string;
  /** The suite names of the column's engines. All of them must have passed. */
  readonly engines: readonly string[];
  /** By feature, the text to show instead of "yes". */
  readonly notes?: Readonly<Record<string, string>>;
}

const COLUMNS: readonly Column[] = [
  { name: 'memory', title: '`memory()`', needs: 'nothing', engines: ['memory'] },
  {
    name: 'embedded',
    title: '`embedded()`',
    needs: 'nothing',
    engines: ['embedded, on disk'],
    notes: { multiProcess: 'through its port' },
  },
  {
    name: 'broker',
    title: '`kafka()` on a Trunkline broker',
    needs: 'a broker',
    engines: ['kafka, on a Trunkline broker'],
  },
  { name: 'apache', title: '`kafka()` on Apache Kafka 4', needs: 'a broker', engines: ['kafka, on Apache Kafka'] },
  {
    name: 'redis',
    title: '`redis()`',
    needs: 'Redis 7',
    engines: ['redis, on one server', 'redis, on a cluster of three masters'],
    notes: { durable: 'with `appendonly`' },
  },
  {
    name: 'combined',
    title: '`combined()` on Apache Kafka and Redis',
    needs: 'both',
    engines: ['combined, on Apache Kafka and Redis'],
    notes: { durable: 'with `appendonly`', transactions: 'subscribers' },
  },
];

interface Row {
  readonly text: string;
  /** The feature that an engine must claim for it. */
  readonly claim?: string;
  /** The sections of the suite that prove it. */
  readonly sections: readonly string[];
}

const ROWS: readonly Row[] = [
  { text: 'Messages survive a process crash', claim: 'durable', sections: ['groups'] },
  { text: 'Several processes', claim: 'multiProcess', sections: ['groups'] },
  { text: 'Topics, with groups and broadcast', sections: ['publish and subscribe', 'groups', 'broadcast'] },
  { text: 'Queues and delayed jobs', sections: ['work queues', 'delayed jobs'] },
  { text: 'Calls, gathered and streamed replies', sections: ['requests', 'replies', 'streamed replies'] },
  { text: 'Uploads', sections: ['uploads'] },
  { text: 'Key order with concurrency and retries', claim: 'orderedByKey', sections: ['redelivery and order'] },
  { text: 'Batches, rate limits, priorities, pausing groups', sections: ['handlers', 'rate limits', 'paused groups'] },
  { text: 'Rate limits across processes (`global: true`)', claim: 'globalRates', sections: ['rate limits'] },
  {
    text: 'Concurrency limits across processes (`globalConcurrency`)',
    claim: 'globalConcurrency',
    sections: ['global concurrency'],
  },
  { text: 'Dead letters, history, tables', claim: 'replay', sections: ['dead letters', 'history', 'tables'] },
  { text: 'Deduplication on send (`dedupeMs`)', claim: 'dedupes', sections: ['work queues'] },
  {
    text: 'Duplicates, slow handlers, poison messages, restarts',
    sections: ['duplicates', 'slow handlers', 'poison messages', 'starting and stopping processes'],
  },
  { text: '`transactional` handlers', claim: 'transactions', sections: ['transactional handlers'] },
];

export function readProofs(): Proofs {
  return JSON.parse(readFileSync(FILE, 'utf8')) as Proofs;
}

/** A copy of the source on Windows may have CRLF. */
export function readPage(): string {
  return readFileSync(PAGE, 'utf8').replaceAll('\r\n', '\n');
}

/** Stores the results and regenerates the table. */
export function writeProofs(proofs: Proofs): void {
  const sorted = Object.entries(proofs).toSorted(([left], [right]) => (left < right ? -1 : 1));
  writeFileSync(FILE, `${JSON.stringify(Object.fromEntries(sorted), null, 2)}\n`);
  const page = readPage();
  const [begin, end] = [page.indexOf(BEGIN), page.indexOf(END)];
  if (begin < 0 || end < begin)
    throw new Error(`${PAGE}: the markers around the capability table are missing: ${BEGIN}`);
  writeFileSync(PAGE, page.slice(0, begin) + BEGIN + sectionOf(proofs) + page.slice(end));
}

const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |\n`;
const HEAD = line(['', ...COLUMNS.map(({ title }) => title)]) + `|${'---|'.repeat(COLUMNS.length + 1)}\n`;

/** The generated part of the page: the capabilities, and the guarantees with their exceptions. */
export function sectionOf(proofs: Proofs): string {
  const scope =
    'With default settings, these hold for events, jobs, calls, and `trunkline/transport` with `replaces`:\n';
  const rows = Object.entries(GUARANTEES).map(([guarantee, text]) =>
    line([text, ...COLUMNS.map(({ name }) => guaranteeCell(guarantee as Guarantee, name))]),
  );
  const notes = EXCEPTIONS.map(({ reason }, index) => `${index + 1}. ${reason}\n`);
  return [tableOf(proofs), scope, HEAD + rows.join(''), notes.join('')].join('\n');
}

function guaranteeCell(guarantee: Guarantee, engine: EngineName): string {
  const exceptions = PATTERNS.flatMap((pattern) => exceptionOf(guarantee, engine, pattern) ?? []);
  const notes = [...new Set(exceptions)].map((exception) => EXCEPTIONS.indexOf(exception) + 1).join(', ');
  if (exceptions.length === 0) return 'yes';
  return exceptions.length === PATTERNS.length ? `no (${notes})` : `except (${notes})`;
}

/** Renders the table. A cell is "yes" if every engine of its column claims the feature and passed its sections. */
export function tableOf(proofs: Proofs): string {
  const needs = line(['Needs', ...COLUMNS.map((column) => column.needs)]);
  const rows = ROWS.map((row) => line([row.text, ...COLUMNS.map((column) => cell(proofs, row, column))]));
  return HEAD + needs + rows.join('');
}

function cell(proofs: Proofs, { claim, sections }: Row, { engines, notes = {} }: Column): string {
  const isProved = engines.every((engine) => {
    const { claims = '', passed = '' } = proofs[engine] ?? {};
    const hasPassed = sections.every((section) => passed.split(', ').includes(section));
    return hasPassed && (claim === undefined || claims.split(', ').includes(claim));
  });
  return isProved ? (notes[claim ?? ''] ?? 'yes') : 'no';
}
