import type { JsonSchema } from '@trunkline/bus';
import { KEYWORD, mapSubschemas, referenced } from '@trunkline/bus/internal';

/**
 * How many nested `$ref`s are inlined. Without a limit, definitions that refer to each other would be expanded in every
 * possible order.
 */
const REFERENCE_DEPTH_MAX = 4;

/**
 * Simplifies a payload's schema for display. Its `$ref`s are inlined, and values that the codec accepts but the
 * contract does not declare are left out.
 */
export function declaredSchema(payload: JsonSchema): JsonSchema {
  const simplified = (schema: JsonSchema, ancestors: readonly JsonSchema[]): JsonSchema => {
    const { $ref, definitions: _, ...own } = schema;
    if (typeof $ref === 'string') {
      const target = referenced(payload, $ref) ?? {};
      const isCut = ancestors.includes(target) || ancestors.length > REFERENCE_DEPTH_MAX;
      const inlined = isCut ? { type: target['type'] } : simplified(target, [...ancestors, target]);
      return { ...simplified(own, ancestors), ...inlined };
    }
    const mapped = mapSubschemas(own, (child) => simplified(child, ancestors));
    const { anyOf, allOf, ...rest } = mapped as { anyOf?: JsonSchema[]; allOf?: JsonSchema[] };
    if (anyOf?.[1]?.[KEYWORD.tolerated] === true) return { ...anyOf[0], ...rest };
    return allOf?.length === 1 && anyOf === undefined ? { ...allOf[0], ...rest } : mapped;
  };
  return simplified(payload, [payload]);
}
