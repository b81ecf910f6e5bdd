// Checks every line of a folder that is laid out like test/wire/golden against our libs.
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import {
  ENUMS_CHECKED,
  apis,
  crc32cLines,
  enums,
  groupPartitions,
  isInexactVarlong,
  murmur2Lines,
  primitives,
  scram,
} from './misc-checks.mjs';
import { parseLine } from './json-form.mjs';
import {
  frames,
  groupBlobs,
  headers,
  logRecords,
  malformed,
  messageFile,
  namedMessages,
  unknownTags,
} from './message-checks.mjs';
import { isLegacyMessageSet, isRounded, recordLines } from './record-checks.mjs';

const MESSAGE_FOLDERS = ['messages', 'metadata-records', 'coordinator-records'];

/** Kafka's tables that have no schema here, because neither the broker nor the client reads or writes them. */
const UNUSED_TABLES = [
  /^StreamsGroup\w+(Key|Value)\b/,
  /^(StreamsGroupHeartbeat|GetTelemetrySubscriptions|PushTelemetry)/,
  /^(ConsumerGroupPartitionMetadata(Key|Value)|LegacyOffsetCommitValue)\b/,
  /^((Fence|Unfence)Broker|(Begin|End|Abort)Transaction|ZkMigrationState|(Remove)?DelegationToken)Record\b/,
  /^(ControlRecordTypeSchema|EndTxnMarker)\b/, // `kafka-records` has its own codec for transaction markers.
];

/** Whether the name of a table, an API or a file is one of {@link UNUSED_TABLES}. */
export function isUnusedTable(name) {
  return UNUSED_TABLES.some((pattern) => pattern.test(name));
}

/** The check for each file outside the message folders. */
function checks({ protocol, kernel, records, varints, platform }) {
  return {
    'apis.jsonl': () => apis(protocol),
    'crc32c.jsonl': () => crc32cLines(platform),
    'frames.jsonl': () => frames(protocol),
    'group-blobs.jsonl': () => groupBlobs(protocol),
    'group-partition.jsonl': () => groupPartitions(protocol),
    'headers.jsonl': () => headers(protocol),
    'log-records.jsonl': () => logRecords(protocol),
    'malformed.jsonl': () => malformed(protocol),
    'messages.jsonl': () => namedMessages(protocol),
    'murmur2.jsonl': () => murmur2Lines(protocol),
    'primitives.jsonl': () => primitives(protocol, varints),
    'records.jsonl': () => recordLines({ records, platform }),
    'scram.jsonl': () => scram(),
    'unknown-tags.jsonl': () => unknownTags(protocol),
    'enums.json': () => enums({ protocol, kernel, records }),
  };
}

/**
 * Checks every vector in `folder`. Returns the number of vectors, those that differ (file, line and reason), and notes
 * for interpreting the result.
 */
export function checkFolder(folder, libs) {
  const result = { count: 0, differing: [], notes: [] };
  for (const name of MESSAGE_FOLDERS) {
    if (!existsSync(join(folder, name))) continue;
    for (const file of readdirSync(join(folder, name)).sort()) {
      if (isUnusedTable(file)) continue;
      checkLines(
        result,
        join(name, file),
        join(folder, name, file),
        messageFile(libs.protocol, basename(file, '.jsonl')),
      );
    }
  }
  const known = checks(libs);
  for (const file of readdirSync(folder).sort()) {
    if (!/\.jsonl?$/.test(file)) continue;
    const path = join(folder, file);
    if (!(file in known)) fail(result, file, 0, 'no check for this file');
    else if (file === 'enums.json') checkEnums(result, path, known[file]());
    else checkLines(result, file, path, known[file]());
  }
  return result;
}

function fail(result, file, line, why) {
  result.count += line === 0 ? 1 : 0;
  result.differing.push({ file, line, why });
}

function checkLines(result, file, path, check) {
  let oldSets = 0;
  let roundedSets = 0;
  let skipped = 0;
  for (const [index, line] of readFileSync(path, 'utf8').split('\n').entries()) {
    if (line.trim() === '' || isUnusedTable(/"name":"(\w+)"/.exec(line)?.[1] ?? '')) continue;
    result.count += 1;
    try {
      const vector = parseLine(line);
      if (file === 'primitives.jsonl' && isInexactVarlong(vector)) {
        skipped += 1;
        continue;
      }
      const why = check(vector);
      if (why !== undefined) fail(result, file, index + 1, `${nameOf(vector)}${why}`);
      if (file === 'records.jsonl' && isLegacyMessageSet(vector)) oldSets += 1;
      if (file === 'records.jsonl' && isRounded(vector)) roundedSets += 1;
    } catch (error) {
      fail(result, file, index + 1, error instanceof Error ? error.message : String(error));
    }
  }
  result.count -= skipped;
  if (skipped > 0) result.notes.push(`${file}: ${skipped} varlongs of 16 or more digits are skipped, and not counted`);
  if (oldSets > 0)
    result.notes.push(
      `records.jsonl: ${oldSets} legacy message sets (magic 0, 1) must be rejected, and count as equal when they are`,
    );
  if (roundedSets > 0)
    result.notes.push(
      `records.jsonl: ${roundedSets} sets have offsets or timestamps beyond 2^53, which are stored and compared rounded`,
    );
  if (file === 'scram.jsonl') result.notes.push('scram.jsonl: checked against node:crypto, not against our libs');
}

function nameOf({ name, kind, version, variant }) {
  const parts = [
    name ?? kind,
    version === undefined ? undefined : `v${version}`,
    variant === undefined ? undefined : `variant ${variant}`,
  ];
  const text = parts.filter((part) => part !== undefined).join(' ');
  return text === '' ? '' : `${text}: `;
}

function checkEnums(result, path, check) {
  const lists = JSON.parse(readFileSync(path, 'utf8'));
  for (const [name, rows] of Object.entries(lists)) {
    if (!ENUMS_CHECKED.includes(name)) continue;
    result.count += 1;
    const why = check(name, rows);
    if (why !== undefined) fail(result, `enums.json ${name}`, 1, why);
  }
  const others = Object.keys(lists).filter((name) => !ENUMS_CHECKED.includes(name));
  if (others.length > 0)
    result.notes.push(`enums.json: checked ${ENUMS_CHECKED.join(', ')}; not checked: ${others.join(', ')}`);
}
