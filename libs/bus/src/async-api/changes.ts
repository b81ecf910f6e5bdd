import type { JsonSchema } from '../core/codec.js';
import type { AsyncApiDocument } from './document.js';
import { schemaMismatches } from './schema-mismatches.js';

/**
 * What breaks services that know only the old document, a sentence each; empty when nothing does. Old messages must be
 * readable by new handlers, and what new services publish and answer by old ones. New contracts, optional properties and
 * errors break nobody: a caller has to expect others than the declared ones anyway.
 */
export function breakingChanges(before: AsyncApiDocument, after: AsyncApiDocument): string[] {
  const removed = Object.keys(before.operations)
    .filter((id) => after.operations[id] === undefined)
    .map((id) => `${id}: the operation is gone`);
  const channels = Object.entries(before.channels).flatMap(([name, { messages }]) => {
    const current = after.channels[name];
    if (current === undefined) return [`${name}: the channel is gone`];
    return Object.entries(messages).flatMap(([id, previous]) => {
      const next = current.messages[id];
      if (next === undefined)
        return [`${name}: ${previous.name === undefined ? `its ${id}` : `the error ${previous.name}`} is gone`];
      if (next.contentType !== previous.contentType) {
        return [`${name}: its content type was ${previous.contentType} and is ${next.contentType}`];
      }
      return changesOf(before, name, previous.payload, next.payload).map((change) => `${name}: ${change}`);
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
        ({ path, requirement: what }) => `${path} ${what} now; older messages may not fit`,
      );
  const read = isTopic || isReply ? schemaMismatches(next, previous) : [];
  return [
    ...written,
    ...read.map(({ path, requirement: what }) => `${path} ${what} by older readers; newer messages may not fit`),
  ];
}
