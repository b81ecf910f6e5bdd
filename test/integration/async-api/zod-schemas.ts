import { z } from 'zod';
import type { Family } from './generated-contracts.js';

let names = 0;
const named = (type: z.ZodType) => type.meta({ id: `Part ${++names}/~` });
const trimmed = (value: unknown) => (typeof value === 'string' ? value.trim() : (value ?? 'none'));

export const ZOD: Family<z.ZodType> = {
  exact: {
    string: () => z.string(),
    short: () => z.string().max(3),
    filled: () => z.string().min(1),
    lower: () => z.string().regex(/^[a-z]+$/),
    email: () => z.email(),
    uuid: () => z.uuid(),
    datetime: () => z.iso.datetime(),
    number: () => z.number(),
    int: () => z.int(),
    positive: () => z.number().positive(),
    small: () => z.int().min(0).max(5),
    even: () => z.int().multipleOf(2),
    boolean: () => z.boolean(),
    choice: () => z.enum(['a', 'abc']),
    fewer: () => z.enum(['a']),
    literal: () => z.literal('abc'),
    mixed: () => z.literal([1, 'a', null]),
    either: () => z.union([z.string(), z.number()]),
    nullable: () => z.string().nullable(),
    optional: () => z.string().optional(),
    defaulted: () => z.string().default('a'),
    unknown: () => z.unknown(),
    json: () => z.json(),
    strings: () => z.array(z.string()),
    pair: () => z.array(z.string()).max(1),
    tuple: () => z.tuple([z.string(), z.number()]),
    counts: () => z.record(z.string(), z.number()),
    keyed: () => z.partialRecord(z.enum(['b']), z.number()),
    parsed: () => z.iso.datetime().transform((text) => new Date(text)),
  },
  lenient: {
    date: () => z.coerce.date(),
    strictDate: () => z.date().optional(),
    bigint: () => z.coerce.bigint(),
    coerced: () => z.coerce.number().min(1),
    text: () => z.coerce.string().describe('Any text'),
    caught: () => z.number().catch(0),
    preprocessed: () => z.preprocess(trimmed, z.string().max(4)),
    trimmed: () => z.string().trim().max(3),
    lowered: () =>
      z
        .string()
        .toLowerCase()
        .regex(/^[a-z]+$/),
    anyCase: () => z.string().regex(/^abc$/i),
    custom: () => z.custom((value) => value !== 1),
    set: () => z.set(z.string()).optional(),
    xor: () => z.xor([z.custom((value) => value === true), z.string()]),
    refined: () => z.string().refine((text) => text !== 'a'),
    lastCaught: () => z.tuple([z.string(), z.number().catch(0)]),
  },
  wrappers: {
    object: { wrap: (inner) => z.object({ inner }), value: (inner) => ({ inner }) },
    strict: { wrap: (inner) => z.strictObject({ inner }), value: (inner) => ({ inner }) },
    dated: { wrap: (inner) => z.object({ inner, at: z.coerce.date() }), value: (inner) => ({ inner, at: 0 }) },
    array: { wrap: (inner) => z.array(inner), value: (inner) => [inner] },
    record: { wrap: (inner) => z.record(z.string(), inner), value: (inner) => ({ inner }) },
    catchall: { wrap: (inner) => z.object({}).catchall(inner), value: (inner) => ({ inner }) },
    tuple: { wrap: (inner) => z.tuple([z.string(), inner]), value: (inner) => ['a', inner] },
    rest: { wrap: (inner) => z.tuple([z.string()], inner), value: (inner) => ['a', inner] },
    nullable: { wrap: (inner) => z.object({ inner }).nullish(), value: (inner) => ({ inner }) },
    named: { wrap: (inner) => named(z.object({ inner })).describe('A part'), value: (inner) => ({ inner }) },
    union: {
      wrap: (inner) => z.union([z.object({ other: z.null() }), z.object({ inner })]),
      value: (inner) => ({ inner }),
    },
    variant: {
      wrap: (inner) =>
        z.discriminatedUnion('kind', [z.object({ kind: z.literal('a') }), z.object({ kind: z.literal('b'), inner })]),
      value: (inner) => ({ kind: 'b', inner }),
    },
    intersection: {
      wrap: (inner) => z.intersection(named(z.object({ id: z.int() })), z.object({ inner })),
      value: (inner) => ({ id: 1, inner }),
    },
    recursive: {
      wrap: (inner) => {
        const node: z.ZodType = z.object({ children: z.array(z.lazy(() => node)), inner });
        return node;
      },
      value: (inner) => ({ children: [{ children: [], inner }], inner }),
    },
  },
  holding: (fields) => z.object(fields),
  codec: (type, { schema }) => schema(type),
};
