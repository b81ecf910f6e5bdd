import type { StandardJSONSchemaV1, StandardSchemaV1 } from '@standard-schema/spec';
import { asError } from '@trunkline/kernel';
import { type JsonSchema, KEYWORD, tolerating, undescribed } from './json-schema.js';

/** The internals of a zod schema that zod documents for library authors. */
interface ZodNode {
  readonly _zod: { readonly def: ZodDefinition; readonly optin?: string };
}

interface ZodDefinition {
  readonly type: string;
  readonly coerce?: boolean;
  readonly check?: string;
  readonly checks?: readonly ZodNode[];
  readonly pattern?: RegExp;
  readonly discriminator?: string;
  readonly in?: ZodNode;
  readonly shape?: Readonly<Record<string, ZodNode>>;
  readonly valueType?: ZodNode;
  readonly items?: readonly ZodNode[];
}

type Draft = Record<string, unknown>;

const WITHOUT_JSON_FORM = new Set('bigint custom date function map nan set symbol transform undefined void'.split(' '));
const ZOD_OPTIONS = { unrepresentable: 'any', override: widen };

/**
 * Converts a validation schema to JSON Schema through the Standard JSON Schema interface, which zod and other libraries
 * implement.
 */
export function standardJsonSchema(standard: StandardSchemaV1): JsonSchema {
  const { vendor, jsonSchema } = standard['~standard'] as Partial<StandardJSONSchemaV1.Props>;
  if (jsonSchema === undefined) return undescribed(`this ${vendor} schema does not implement Standard JSON Schema`);
  try {
    const options = { target: 'draft-07', ...(vendor === 'zod' && { libraryOptions: ZOD_OPTIONS }) };
    const { $schema: _, ...document } = jsonSchema.input(options);
    return document;
  } catch (reason) {
    return undescribed(asError(reason).message);
  }
}

/**
 * zod's JSON Schema for a node covers only its declared type. This function modifies that JSON Schema to also allow the
 * other values that zod's parsing accepts.
 */
function widen({ zodSchema, jsonSchema: draft }: { zodSchema: ZodNode; jsonSchema: Draft }): void {
  const { def } = zodSchema._zod;
  if (def.type === 'object' || def.type === 'record') relaxRequired(def, draft);
  if (def.type === 'tuple' && def.items?.at(-1)?._zod.optin !== undefined) tolerate(draft, { type: 'array' });
  if (def.type === 'union' && def.discriminator === undefined && 'oneOf' in draft) {
    draft['anyOf'] = draft['oneOf']; // After widening, a value may match several alternatives.
    delete draft['oneOf'];
  }
  if (def.type === 'date') Object.assign(draft, { type: 'string', format: 'date-time' });
  const reason = whyUndescribed(def);
  if (reason !== undefined) tolerate(draft, undescribed(reason));
  else if (hasInexactChecks(def)) tolerate(draft, { type: def.type });
}

function whyUndescribed({ type, coerce, in: input }: ZodDefinition): string | undefined {
  if (coerce === true) return `z.coerce.${type}() converts other values`;
  if (type === 'catch' || type === 'success') return `${type}() accepts other values`;
  if (input?._zod.def.type === 'transform') return 'z.preprocess() converts other values';
  return WITHOUT_JSON_FORM.has(type) ? `z.${type}() has no JSON Schema` : undefined;
}

/**
 * Whether the JSON Schema of a node's checks may reject values that zod accepts. That happens for a regular expression
 * with flags, which JSON Schema cannot express, and for a check after `trim()` or a similar step, which sees a
 * different value than was sent.
 */
function hasInexactChecks(def: ZodDefinition): boolean {
  if (!['string', 'number', 'array'].includes(def.type)) return false;
  const checks = [def, ...(def.checks ?? []).map((check) => check._zod.def)];
  const followsOverwrite = (index: number): boolean => checks[index - 1]?.check === 'overwrite';
  return checks.some(
    ({ check, pattern }, index) =>
      /[ims]/.test(pattern?.flags ?? '') || (check !== 'overwrite' && followsOverwrite(index)),
  );
}

/** Removes a property from `required` if `catch()` or `z.preprocess()` can supply its value. zod lists it even then. */
function relaxRequired({ shape, valueType }: ZodDefinition, draft: Draft): void {
  const required = (draft['required'] ?? []) as string[];
  const omissible = required.flatMap((key) => {
    const field = (shape?.[key] ?? valueType)?._zod;
    return field?.optin === undefined ? [] : [[key, field.def.type === 'catch' ? 'default' : 'unchecked'] as const];
  });
  if (omissible.length === 0) return;
  draft['required'] = required.filter((key) => !omissible.some(([omitted]) => omitted === key));
  draft[KEYWORD.omissible] = Object.fromEntries(omissible);
}

function tolerate(draft: Draft, others: JsonSchema): void {
  const { id: _, ...declared } = draft; // zod expects `id` at the top level of the schema, so it stays there.
  for (const key of Object.keys(declared)) delete draft[key];
  Object.assign(draft, tolerating(declared, others));
}
