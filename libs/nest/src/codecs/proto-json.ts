import type { JsonMapping } from '@trunkline/bus';
import type { DescFile, DescMessage, Registry } from '@bufbuild/protobuf';
import { protobuf } from './protobuf.js';

/** A JSON string, which is skipped, or a JSON number. */
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;

/** The canonical protobuf JSON mapping of a message type. */
export function protoJsonMapping(schema: DescMessage): JsonMapping {
  const { createRegistry, fromBinary, fromJsonString, toBinary, toJsonString } = protobuf();
  let registry: Registry | undefined;
  // An `Any` field can hold the types of the message's own file and of its imports.
  const options = (): { registry: Registry } => ({
    registry: (registry ??= createRegistry(...withImports(schema.file))),
  });
  return {
    toJson: (bytes) => toJsonString(schema, fromBinary(schema, bytes), options()),
    fromJson: (text) => {
      const message = fromJsonString(schema, text, options());
      rejectRoundedIntegers(text);
      return toBinary(schema, message);
    },
  };
}

function withImports(file: DescFile): ReadonlySet<DescFile> {
  const files = new Set([file]);
  for (const { dependencies } of files) for (const dependency of dependencies) files.add(dependency);
  return files;
}

/** `JSON.parse` rounds a 64-bit integer that is written as a number, which would silently change an ID. */
function rejectRoundedIntegers(text: string): void {
  for (const [token] of text.matchAll(STRING_OR_NUMBER)) {
    if (!/^-?\d{16,20}$/.test(token) || BigInt(token) === BigInt(Number(token))) continue;
    throw new RangeError(`${token} is too large for a JSON number; write it as the string "${token}"`);
  }
}
