import { expect, it } from '@jest/globals';
import { z } from 'zod';
import { schema } from '../index.js';
import { exampleOf } from './example.js';
import { fieldsOf } from './fields.js';

const Job = z.object({
  id: z.uuid(),
  priority: z.enum(['high', 'normal']).default('normal'),
  copies: z.number().int().positive(),
  tags: z.array(z.string().max(20)).max(5),
  parts: z.array(z.object({ size: z.number().nullable() })),
  note: z
    .string()
    .meta({ examples: ['by hand'] })
    .optional(),
});

it('describes a payload field by field, including fields inside arrays', () => {
  const fields = fieldsOf(schema(Job).jsonSchema!());
  expect(
    fields.map(({ path, type, isRequired, rules }) => `${path}: ${type}${isRequired ? '' : '?'} (${rules})`),
  ).toEqual([
    'id: string (uuid)',
    'priority: "high" | "normal"? (default normal)',
    'copies: integer (> 0)',
    'tags: string[] (items ≤ 5, length ≤ 20)',
    'parts: object[] ()',
    'parts[].size: number | null ()',
    'note: string? ()',
  ]);
});

it('creates an example that the schema accepts', () => {
  const example = exampleOf(schema(Job).jsonSchema!());
  expect(Job.parse(example)).toMatchObject({ priority: 'high', copies: 1, tags: ['text'], note: 'by hand' });
});

it('handles payloads that are not objects, and payloads without a schema', () => {
  expect(fieldsOf({ type: 'string' })).toEqual([{ path: '', type: 'string', isRequired: true, rules: '' }]);
  expect([fieldsOf({}), exampleOf({})]).toEqual([[], undefined]);
});
