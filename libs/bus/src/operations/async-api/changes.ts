import { type JsonSchema, KEYWORD } from '../../core/contracts/json-schema.js';
import { type AsyncApiDocument, type AsyncApiMessage, SCHEMA_VERSION_FIELD } from './document.js';
import { undescribedFields } from './payload-schemas.js';
import { schemaMismatches } from './schema-mismatches.js';
import { type Shape, keywordOf } from './schema-shapes.js';

/**
 * The result of comparing two AsyncAPI documents. Each entry is a sentence about one change, or about one field that
 * could not be compared.
 */
export interface DocumentChanges {
  readonly breaking: string[];
  readonly uncompared: string[];
}

const UNCOMPARED = 'was not compared, because the release that wrote the old document described it incompletely';

/**
 * Lists the changes that break services built against the old document, one sentence each. New handlers must be able to
 * read old messages, and old services must be able to read new events and replies. New contracts, optional properties
 * and errors are compatible: a caller has to expect undeclared errors anyway.
 */
export function breakingChanges(before: AsyncApiDocument, after: AsyncApiDocument): string[] {
  return compareDocuments(before, after).breaking;
}

/** Like {@link breakingChanges}, but also lists the fields that could not be compared. */
export function compareDocuments(before: AsyncApiDocument, after: AsyncApiDocument): DocumentChanges {
  const breaking = Object.keys(before.operations)
    .filter((id) => after.operations[id] === undefined)
    .map((id) => `${id}: the operation was removed`);
  const uncompared = new Set<string>();
  for (const [name, { messages }] of Object.entries(before.channels)) {
    const current = after.channels[name];
    if (current === undefined) {
      breaking.push(`${name}: the channel was removed`);
      continue;
    }
    for (const [id, previous] of Object.entries(messages)) {
      const next = current.messages[id];
      const subject = subjectOf(name, id, previous);
      if (next === undefined) breaking.push(`${name}: ${describeMessage(id, previous)} was removed`);
      else if (next.contentType !== previous.contentType)
        breaking.push(`${subject}: its content type changed from ${previous.contentType} to ${next.contentType}`);
      else {
        for (const [path, change] of payloadChanges(before, name, previous.payload, next.payload)) {
          if (change === undefined) uncompared.add(`${subject}: payload${path} ${UNCOMPARED}`);
          else breaking.push(`${subject}: payload${path} ${change}`);
        }
      }
    }
  }
  return { breaking, uncompared: [...uncompared] };
}

/**
 * Lists the fields that the document does not fully describe, with one sentence for each. A comparison of documents may
 * miss changes to those fields.
 */
export function describeGaps({ channels }: AsyncApiDocument): string[] {
  return Object.entries(channels).flatMap(([name, { messages }]) =>
    Object.entries(messages).flatMap(([id, message]) =>
      undescribedFields(message.payload).map(
        ([path, reason]) => `${subjectOf(name, id, message)}: ${path} is not fully described: ${reason}`,
      ),
    ),
  );
}

function subjectOf(channel: string, id: string, message: AsyncApiMessage): string {
  return id.startsWith('kind.') ? `${channel}, ${describeMessage(id, message)}` : channel;
}

function describeMessage(id: string, { name }: AsyncApiMessage): string {
  if (name === undefined) return `its ${id}`;
  return id.startsWith('kind.') ? `the kind ${JSON.stringify(name)}` : `the error ${name}`;
}

/**
 * Lists the breaking changes of a payload as pairs of a path and a description. The description is undefined where the
 * two schemas could not be compared.
 */
function payloadChanges(
  document: AsyncApiDocument,
  name: string,
  previous: JsonSchema,
  next: JsonSchema,
): readonly (readonly [path: string, change: string | undefined])[] {
  const isTopic = document.operations[`publish.${name}`] !== undefined;
  const isReply = document.channels[name]?.address === null;
  const isIncomparable = (older: readonly Shape[], newer: readonly Shape[]): boolean =>
    document[SCHEMA_VERSION_FIELD] === undefined && wasDescribedDifferently(previous, older, newer);
  const written = isReply ? [] : schemaMismatches(previous, next, { includesTolerated: true, isIncomparable });
  // Stored messages may hold anything that the old codec accepted. New senders pass what their contract declares.
  const reversed = {
    includesTolerated: false,
    isIncomparable: (newer: readonly Shape[], older: readonly Shape[]) => isIncomparable(older, newer),
  };
  const read = isTopic || isReply ? schemaMismatches(next, previous, reversed) : [];
  return [
    ...written.map(
      ({ path, requirement }) => [path, requirement && `${requirement} now; older messages may be rejected`] as const,
    ),
    ...read.map(
      ({ path, requirement }) =>
        [path, requirement && `${requirement} by older readers; newer messages may be rejected`] as const,
    ),
  ];
}

/**
 * Whether the old and new schemas of a field may differ only because a release up to 0.7.0 wrote the old one. Those
 * releases wrote `{}` for a whole zod schema, or a CloudEvent's `data`, if one of its fields had no JSON form. They
 * described a class as any object if it was recursive, deeply nested or had only inherited rules, and they gave some
 * decorators a wrong type.
 */
function wasDescribedDifferently(payload: JsonSchema, older: readonly Shape[], newer: readonly Shape[]): boolean {
  if (newer.some((shape) => keywordOf(shape, KEYWORD.revised).length > 0)) return true;
  const [schema] = older[0]?.parts ?? [];
  const text = JSON.stringify(schema);
  if (text === '{"type":"object"}') return newer.some((shape) => keywordOf(shape, 'properties').length > 0);
  const { specversion, data } = (payload['properties'] ?? {}) as JsonSchema;
  const isWhole = schema === payload || (specversion !== undefined && schema === data);
  return text === '{}' && isWhole && newer.some(({ parts }) => JSON.stringify(parts) !== '[{}]');
}
