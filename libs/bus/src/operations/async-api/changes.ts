import type { JsonSchema } from '../../core/contracts/json-schema.js';
import type { AsyncApiDocument, AsyncApiMessage } from './document.js';
import { EARLIER_VERSIONS_FIELD, shapeOf, undescribedFields } from './payload-schemas.js';
import { schemaMismatches } from './schema-mismatches.js';

/**
 * Lists the changes that break services built against the old document, one sentence each. New handlers must be able to
 * read old messages, and old services must be able to read new events and replies. New contracts, versions, optional
 * properties and errors are compatible: a caller has to expect undeclared errors anyway. An old version must not change.
 */
export function breakingChanges(before: AsyncApiDocument, after: AsyncApiDocument): string[] {
  const breaking = Object.keys(before.operations)
    .filter((id) => after.operations[id] === undefined)
    .map((id) => `${id}: the operation was removed`);
  for (const [name, { messages }] of Object.entries(before.channels)) {
    const current = after.channels[name];
    if (current === undefined) {
      breaking.push(`${name}: the channel was removed`);
      continue;
    }
    for (const [id, previous] of Object.entries(messages)) {
      const next = current.messages[id];
      if (next === undefined) breaking.push(`${name}: ${describeMessage(id, previous)} was removed`);
      else breaking.push(...messageChanges(before, name, id, previous, next));
    }
  }
  return breaking;
}

/** Compares each version that a message had with the same version in the new document. */
function messageChanges(
  before: AsyncApiDocument,
  name: string,
  id: string,
  previous: AsyncApiMessage,
  next: AsyncApiMessage,
): string[] {
  const versionsOf = (message: AsyncApiMessage): AsyncApiMessage[] => [
    ...(message[EARLIER_VERSIONS_FIELD] ?? []),
    message,
  ];
  const [message, versions] = [subjectOf(name, id, previous), versionsOf(next)];
  return versionsOf(previous).flatMap(({ contentType, payload }, at) => {
    const current = versions[at];
    if (current === undefined) return `${message}: version ${at + 1} was removed`;
    const subject = versions.length === 1 ? message : `${message}, version ${at + 1}`;
    if (current.contentType !== contentType)
      return `${subject}: its content type changed from ${contentType} to ${current.contentType}`;
    const changes = payloadChanges(before, name, payload, current.payload);
    if (changes.length === 0 && current !== next && shapeOf(payload) !== shapeOf(current.payload))
      return `${subject}: its schema was edited; an old version must stay as it was published`;
    return changes.map(([path, change]) => `${subject}: payload${path} ${change}`);
  });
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

/** Lists the breaking changes of a payload as pairs of a path and a description. */
function payloadChanges(
  document: AsyncApiDocument,
  name: string,
  previous: JsonSchema,
  next: JsonSchema,
): readonly (readonly [path: string, change: string])[] {
  const isTopic = document.operations[`publish.${name}`] !== undefined;
  const isReply = document.channels[name]?.address === null;
  const written = isReply ? [] : schemaMismatches(previous, next, { includesTolerated: true });
  // Stored messages may hold anything that the old codec accepted. New senders pass what their contract declares.
  const read = isTopic || isReply ? schemaMismatches(next, previous, { includesTolerated: false }) : [];
  return [
    ...written.map(({ path, requirement }) => [path, `${requirement} now; older messages may be rejected`] as const),
    ...read.map(
      ({ path, requirement }) => [path, `${requirement} by older readers; newer messages may be rejected`] as const,
    ),
  ];
}
