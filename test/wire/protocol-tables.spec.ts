import { createHash } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from '@jest/globals';
import * as protocol from '@trunkline/kafka-protocol';
import { itUnless, kafkaMessages } from '@trunkline/test-support';
import { isUnusedTable } from './vectors/folder.mjs';

// Compares each of our message tables with the published field tables. Separate code lays out each side per version, so
// a different range, default or tag shows up in every version that it affects.

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const PUBLISHED = kafkaMessages('.');
const FOLDERS = ['messages', 'metadata-records', 'coordinator-records'];
/** Our tables that Kafka defines only in its client code. */
const CLIENT_ONLY = ['StickyUserData', 'CooperativeStickyUserData'];
/** The records of our extensions, which Kafka does not have. */
const EXTENSION_RECORDS = [
  'LeaseJournalEntry',
  'LeaseJournalKey',
  'LeaseJournalValue',
  'PermitHolderKey',
  'PermitHolderValue',
  'RatePermitKey',
  'RatePermitValue',
];
const OWN = [...CLIENT_ONLY, ...EXTENSION_RECORDS];

const FIRST_EXTENSION_TAG = 10_000;

interface PublishedField {
  readonly name: string;
  readonly type: string;
  readonly versions?: string;
  readonly nullableVersions?: string;
  readonly taggedVersions?: string;
  readonly tag?: number;
  readonly default?: string | number | boolean | null;
  readonly ignorable?: boolean;
  readonly flexibleVersions?: string;
  readonly fields?: readonly PublishedField[];
}

interface PublishedTable {
  readonly name: string;
  readonly type: string;
  readonly apiKey?: number;
  readonly validVersions: string;
  readonly flexibleVersions?: string;
  readonly fields?: readonly PublishedField[];
  readonly commonStructs?: readonly PublishedField[];
}

/** A field as it appears in one version. */
type FieldLayout =
  | { readonly name: string; readonly absent: true; readonly ignorable: boolean }
  | {
      readonly name: string;
      readonly type: string;
      readonly nullable: boolean;
      readonly tag: number | undefined;
      readonly fallback: string;
      readonly flexible: boolean;
      readonly fields: readonly FieldLayout[];
    };

function span(text: string): readonly [number, number] {
  if (text === 'none') return [Infinity, -Infinity];
  const [first = '', last] = text.split(/[-+]/);
  return [Number(first), last === undefined ? Number(first) : last === '' ? Infinity : Number(last)];
}

function within(version: number, text: string | undefined): boolean {
  if (text === undefined) return false;
  const [first, last] = span(text);
  return version >= first && version <= last;
}

class Published {
  readonly #structs: ReadonlyMap<string, PublishedField>;

  constructor(
    readonly table: PublishedTable,
    readonly version: number,
  ) {
    this.#structs = new Map((table.commonStructs ?? []).map((struct) => [struct.name, struct]));
  }

  layOut(fields: readonly PublishedField[], flexible: boolean): readonly FieldLayout[] {
    return fields.filter(isInAnyVersion(this.table)).map((field) => {
      const name = field.name.charAt(0).toLowerCase() + field.name.slice(1);
      if (!within(this.version, field.versions ?? field.taggedVersions)) {
        return { name, absent: true, ignorable: field.ignorable === true };
      }
      const element = field.type.replace('[]', '');
      const nested = field.fields ?? this.#structs.get(element)?.fields ?? [];
      return {
        name,
        type: /^[A-Z]/.test(element) ? field.type.replace(element, 'struct') : field.type,
        nullable: within(this.version, field.nullableVersions),
        tag: within(this.version, field.taggedVersions) ? field.tag : undefined,
        fallback: publishedDefault(field),
        flexible: flexible && field.flexibleVersions !== 'none',
        fields: this.layOut(nested, flexible),
      };
    });
  }
}

/** One field, `PartitionMaxBytes` of `ShareFetchRequest`, existed only in a version that has been removed. */
function isInAnyVersion(table: PublishedTable): (field: PublishedField) => boolean {
  return (field) => versionsOf(table).some((version) => within(version, field.versions ?? field.taggedVersions));
}

function publishedDefault({ type, default: given }: PublishedField): string {
  if (given === 'null') return 'null';
  if (given === undefined || given === null) return 'none';
  if (type === 'string') return JSON.stringify(given);
  if (type === 'bool') return String(given);
  return BigInt(String(given)).toString();
}

const ZERO: Readonly<Record<string, string>> = { bool: 'false', string: '""' };

function layOutOurs(fields: protocol.Fields, version: number, flexible: boolean): readonly FieldLayout[] {
  // Our broker's extensions are tagged fields that other brokers skip.
  const published = Object.entries(fields).filter(([, { tag = 0 }]) => tag < FIRST_EXTENSION_TAG);
  return published.map(([name, field]) => {
    if (version < field.versions[0] || version > field.versions[1]) {
      return { name, absent: true, ignorable: field.ignorable };
    }
    const isArray = field.shape.kind === 'array';
    const inner = field.shape.kind === 'array' ? field.shape.of.shape : field.shape;
    const type = inner.kind === 'primitive' ? inner.name : inner.kind;
    const range = field.nullable;
    return {
      name,
      type: isArray ? `[]${type}` : type,
      nullable: range !== undefined && version >= range[0] && version <= range[1],
      tag: field.tag,
      fallback: ourDefault(field.fallback),
      flexible: flexible && !field.classic,
      fields: inner.kind === 'struct' ? layOutOurs(inner.fields, version, flexible) : [],
    };
  });
}

function ourDefault(fallback: unknown): string {
  if (fallback === undefined) return 'none';
  if (fallback === null) return 'null';
  return typeof fallback === 'bigint' ? fallback.toString() : JSON.stringify(fallback);
}

/** Normalises a layout: an explicit default that equals the type's zero value is the same as no default. */
function normalise(layout: FieldLayout): FieldLayout {
  if ('absent' in layout) return layout;
  const zero = ZERO[layout.type] ?? '0';
  return {
    ...layout,
    fallback: layout.fallback === zero ? 'none' : layout.fallback,
    fields: layout.fields.map(normalise),
  };
}

function tables(): readonly PublishedTable[] {
  return FOLDERS.flatMap((folder) =>
    readdirSync(join(PUBLISHED.path, folder))
      .filter((file) => file.endsWith('.json'))
      .map((file) => readFileSync(join(PUBLISHED.path, folder, file), 'utf8'))
      .map((text) => JSON.parse(text.replaceAll(/^\s*\/\/.*/gm, '')) as PublishedTable)
      .filter(({ name }) => !isUnusedTable(name)),
  );
}

function isMessage(one: unknown): one is protocol.Message {
  return typeof one === 'object' && one !== null && 'flexibleFrom' in one && 'type' in one;
}

function ours(): ReadonlyMap<string, protocol.Message> {
  const ofApis = protocol.APIS.flatMap(({ request, response }) => [request, response]);
  const others = Object.values<unknown>(protocol).filter(isMessage);
  return new Map([...ofApis, ...others].map((message) => [message.name, message]));
}

function versionsOf({ validVersions }: PublishedTable): readonly number[] {
  return versionsIn(span(validVersions));
}

function versionsIn([first, last]: readonly [number, number]): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

/** The layout of every version of a table. */
type Layout = Readonly<Record<number, { readonly flexible: boolean; readonly fields: readonly FieldLayout[] }>>;

function publishedLayout(table: PublishedTable): Layout {
  const layout = versionsOf(table).map((version) => {
    const flexible = within(version, table.flexibleVersions);
    const fields = new Published(table, version).layOut(table.fields ?? [], flexible).map(normalise);
    return [version, { flexible, fields }];
  });
  return Object.fromEntries(layout) as Layout;
}

function ourLayout({ type, versions, flexibleFrom }: protocol.Message): Layout {
  const { shape } = type;
  if (shape.kind !== 'struct') return {};
  const layout = versionsIn(versions).map((version) => {
    const flexible = version >= flexibleFrom;
    return [version, { flexible, fields: layOutOurs(shape.fields, version, flexible).map(normalise) }];
  });
  return Object.fromEntries(layout) as Layout;
}

function differences(table: PublishedTable, message: protocol.Message): readonly string[] {
  const mine = ourLayout(message);
  const theirs = publishedLayout(table);
  const all = [...new Set([...Object.keys(mine), ...Object.keys(theirs)])].map(Number);
  return all
    .map((version) => ({ version, left: JSON.stringify(mine[version]), right: JSON.stringify(theirs[version]) }))
    .filter(({ left, right }) => left !== right)
    .map(({ version, left, right }) => `version ${version}: ${left} <> ${right}`);
}

/**
 * Computes a digest over all versions of each table. The digests replace the published tables when their folder is
 * absent.
 */
function digests(layouts: readonly (readonly [string, Layout])[]): Readonly<Record<string, string>> {
  const sum = (layout: Layout): string =>
    createHash('sha256').update(JSON.stringify(layout)).digest('hex').slice(0, 16);
  return Object.fromEntries(
    layouts.map(([name, layout]) => [name, sum(layout)] as const).sort(([left], [right]) => (left < right ? -1 : 1)),
  );
}

const skipReason = PUBLISHED.whyMissing;

describe('protocol tables', () => {
  it('have golden bytes in their first and last version', () => {
    const lines = readFileSync(here('./golden/messages.jsonl'), 'utf8').trim().split('\n');
    const proven = new Set(lines.map((line) => JSON.parse(line) as { name: string; version: number }).map(keyOf));
    const required = [...ours().values()]
      .filter(({ name }) => !OWN.includes(name) && !name.endsWith('Header'))
      .flatMap(({ name, versions }) => versions.map((version) => ({ name, version })));
    expect(required.map(keyOf).filter((key) => !proven.has(key))).toEqual([]);
  });

  itUnless(skipReason, 'equal the published ones in every version', () => {
    const known = ours();
    const wrong = tables()
      .filter(({ validVersions }) => validVersions !== 'none')
      .flatMap((table) => {
        const message = known.get(table.name);
        if (message === undefined) return [`${table.name} has no table`];
        return differences(table, message).map((reason) => `${table.name}: ${reason}`);
      });
    expect(wrong).toEqual([]);
  });

  it('equal the digests of the published ones', () => {
    const golden: unknown = JSON.parse(readFileSync(here('./golden-tables.json'), 'utf8'));
    const mine = [...ours().values()].filter(({ name }) => !OWN.includes(name));
    expect(digests(mine.map((message) => [message.name, ourLayout(message)]))).toEqual(golden);
  });

  itUnless(skipReason, 'have golden digests that equal those of the published tables', () => {
    const golden: unknown = JSON.parse(readFileSync(here('./golden-tables.json'), 'utf8'));
    const theirs = tables().filter(({ validVersions }) => validVersions !== 'none');
    expect(digests(theirs.map((table) => [table.name, publishedLayout(table)]))).toEqual(golden);
  });

  itUnless(skipReason, 'contain only published tables, each with its published API key', () => {
    const all = new Map(tables().map((table) => [table.name, table]));
    const keys = [...ours().values()].map((message) => ({
      name: message.name,
      key:
        'key' in message
          ? message.key
          : protocol.APIS.find((api) => message === api.request || message === api.response)?.key,
    }));
    const unpublished = keys.filter(({ name, key }) => !OWN.includes(name) && all.get(name)?.apiKey !== key);
    expect(unpublished).toEqual([]);
  });

  it('omit the removed APIs 4 to 7', () => {
    expect(protocol.APIS.filter(({ key }) => key >= 4 && key <= 7)).toEqual([]);
  });
});

function keyOf({ name, version }: { readonly name: string; readonly version: number }): string {
  return `${name} v${version}`;
}
