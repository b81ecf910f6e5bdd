import { type JsonSchema, KEYWORD, isSchema, mapSubschemas, undescribed } from '../../core/contracts/json-schema.js';

export const EARLIER_VERSIONS_FIELD = 'x-trunkline-earlier-versions';

const PAYLOAD_LOCATION = new RegExp(`^#(/channels/[^/]+/messages/[^/]+(/${EARLIER_VERSIONS_FIELD}/\\d+)?/payload)?`);

/** A payload's schema as text, without its descriptions and without the place in the document that its references name. */
export function shapeOf(payload: JsonSchema): string {
  return JSON.stringify(payload, (key, value: unknown) => {
    if (typeof value !== 'string') return value;
    return key === 'description' ? undefined : key === '$ref' ? value.replace(PAYLOAD_LOCATION, '#') : value;
  });
}

/**
 * Copies a self-contained schema so that it can be placed at `location` in a document. Its `$ref`s are rewritten to
 * start from the document's root.
 */
export function embedded(payload: JsonSchema, location: string): JsonSchema {
  const moved = (schema: JsonSchema): JsonSchema => {
    const { $id: _, id: _draft4, ...rest } = schema; // An id would change the base of the references.
    const { $ref } = rest;
    if (typeof $ref !== 'string') return mapSubschemas(rest, moved);
    if (referenced(payload, $ref) === undefined) return undescribed(`the reference ${$ref} leads outside its schema`);
    return { ...mapSubschemas(rest, moved), $ref: location + $ref.slice(1) };
  };
  return moved(payload);
}

/**
 * Resolves a `$ref` within a payload's schema. The reference may be relative to that schema or to the whole document.
 */
export function referenced(payload: JsonSchema, $ref: string): JsonSchema | undefined {
  const [start, ...steps] = $ref.replace(PAYLOAD_LOCATION, '#').split('/');
  let found: unknown = start === '#' ? payload : undefined;
  for (const step of steps) {
    const key = step.replaceAll('~1', '/').replaceAll('~0', '~');
    const parent = Object(found) as JsonSchema;
    found = parent[key] ?? parent[key.replace(/%[0-7][\da-f]/gi, decodeURIComponent)];
  }
  return isSchema(found) ? found : undefined;
}

/** The fields of a payload that its schema does not describe, each with the reason. */
export function undescribedFields(payload: JsonSchema): readonly (readonly [path: string, reason: string])[] {
  const found: [string, string][] = [];
  const visited = new Set<JsonSchema>();
  const visit = (schema: JsonSchema, path: string): JsonSchema => {
    if (visited.has(schema)) return schema;
    visited.add(schema);
    const { $ref, [KEYWORD.undescribed]: reason } = schema;
    if (typeof reason === 'string') found.push([path, reason]);
    if (typeof $ref === 'string') visit(referenced(payload, $ref) ?? {}, path);
    return mapSubschemas(schema, (child, keyword, name) => {
      if (keyword === 'definitions' || keyword === '$defs') return child;
      if (/items$/i.test(keyword)) return visit(child, `${path}[]`);
      return visit(child, /properties$/i.test(keyword) ? `${path}.${name ?? '*'}` : path);
    });
  };
  visit(payload, 'payload');
  return found;
}
