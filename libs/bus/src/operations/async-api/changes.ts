import type { JsonSchema } from '../../core/contracts/codec.js';
import type { AsyncApiDocument } from './document.js';
import { schemaMismatches } from './schema-mismatches.js';

/**
 * Lists the changes that break services built against the old document, one sentence each. New handlers must be able to
 * read old messages, and old services must be able to read new events and replies. New contracts, optional properties
 * and errors are compatible: a caller has to expect undeclared errors anyway.
 */
export function breakingChanges(before: AsyncApiDocument, after: AsyncApiDocument): string[] {
  const removed = Object.keys(before.operations)
    .filter((id) => after.operations[id] === undefined)
    .map((id) => `${id}: the operation was removed`);
  const channels = Object.entries(before.channels).flatMap(([name, { messages }]) => {
    const current = after.channels[name];
    if (current === undefined) return [`${name}: the channel was removed`];
    return Object.entries(messages).flatMap(([id, previous]) => {
      const next = current.messages[id];
      const isKind = id.startsWith('kind.');
      const named = isKind ? `the kind ${JSON.stringify(previous.name)}` : `the error ${previous.name}`;
      if (next === undefined) return [`${name}: ${previous.name === undefined ? `its ${id}` : named} was removed`];
      const subject = isKind ? `${name}, ${named}` : name;
      if (next.contentType !== previous.contentType) {
        return [`${subject}: its content type changed from ${previous.contentType} to ${next.contentType}`];
      }
      return changesOf(before, name, previous.payload, next.payload).map((change) => `${subject}: ${change}`);
    });
  });
  return [...removed, ...channels];
}

function changesOf(
  document: AsyncApiDocument,
  name: string,
  previous: JsonSchema,
  next: JsonSchema,
): readonly string[] {
  const isTopic = document.operations[`publish.${name}`] !== undefined;
  const isReply = document.channels[name]?.address === null;
  const written = isReply
    ? []
    : schemaMismatches(previous, next).map(
        ({ path, requirement }) => `${path} ${requirement} now; older messages may be rejected`,
      );
  const read = isTopic || isReply ? schemaMismatches(next, previous) : [];
  return [
    ...written,
    ...read.map(({ path, requirement }) => `${path} ${requirement} by older readers; newer messages may be rejected`),
  ];
}
