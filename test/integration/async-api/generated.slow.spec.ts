import { beforeAll, describe, expect, it } from '@jest/globals';
import { Logger } from '@nestjs/common';
import { Ajv } from 'ajv';
import * as fc from 'fast-check';
import {
  type Codec,
  type Contract,
  asyncApi,
  breakingChanges,
  call,
  dto,
  queue,
  schema,
  text,
  topic,
} from '@trunkline/nest';
import { DTO } from './dto-classes.js';
import { type Family, type Recipe, VALUES, codecOf, fieldNames, payloadOf } from './generated-contracts.js';
import { parserErrors } from './parser.js';
import { ZOD } from './zod-schemas.js';

Logger.overrideLogger(false); // Some generated classes lose values, and warn of it.

const settings = { seed: Number(process.env['SEED'] ?? 1), numRuns: Number(process.env['RUNS'] ?? 20) };
const documentOf = (...contracts: Contract[]) =>
  JSON.parse(JSON.stringify(asyncApi({ title: 'Shop', version: '1', contracts })));

async function accepts(codec: Codec<unknown, never>, payload: string): Promise<boolean> {
  try {
    await codec.decode(Buffer.from(payload));
    return true;
  } catch {
    return false;
  }
}

describe.each<[string, Family<unknown>]>([
  ['zod schemas', ZOD],
  ['dto classes', DTO],
])('generated %s', (_, family) => {
  const build = (recipe: Recipe) => codecOf(family, recipe, { dto, schema });
  const wrapperNames = Object.keys(family.wrappers);
  const nesting = (maxLength: number) => fc.array(fc.constantFrom(...wrapperNames), { maxLength, size: 'max' });
  const exactField = fc.constantFrom(...Object.keys(family.exact));
  const recipes: Recipe[] = fieldNames(family).map((field) => ({ field, wrappers: [] }));
  beforeAll(async () => {
    const nested = fc.record({ field: fc.constantFrom(...fieldNames(family)), wrappers: nesting(4) });
    recipes.push(...(await fc.sample(nested, settings)));
  });

  it('give a document that the official parser accepts', async () => {
    const contracts = recipes.map((recipe, index) => topic(`events.${index}`, build(recipe)));
    expect(await parserErrors(documentOf(...contracts))).toEqual([]);
  });

  it('give schemas that accept whatever the codec accepts', async () => {
    const wrong: unknown[] = [];
    for (const recipe of recipes) {
      const codec = build(recipe);
      const ajv = new Ajv({ strict: false, validateFormats: false }).addSchema(
        documentOf(topic('events', codec)),
        'all',
      );
      const validate = ajv.compile({ $ref: 'all#/channels/events/messages/message/payload' });
      const payloads = VALUES.map((value) => payloadOf(family, recipe, value));
      const verdicts = await Promise.all(payloads.map((payload) => accepts(codec, payload)));
      const rejected = payloads.filter((payload, index) => verdicts[index] && !validate(JSON.parse(payload)));
      if (rejected.length > 0 || !verdicts.includes(true)) wrong.push({ ...recipe, rejected });
    }
    expect(wrong).toEqual([]);
  });

  it('break nothing if they are unchanged', () => {
    const changes = recipes.flatMap((recipe) =>
      breakingChanges(documentOf(topic('events', build(recipe))), documentOf(topic('events', build(recipe)))),
    );
    expect(changes).toEqual([]);
  });

  it('are reported whenever a changed field rejects an older job', async () => {
    const missed: unknown[] = [];
    const versions = await Promise.all(
      Object.keys(family.exact).map(async (field) => {
        const recipe = { field, wrappers: [] };
        const codec = build(recipe);
        const verdicts = await Promise.all(VALUES.map((value) => accepts(codec, payloadOf(family, recipe, value))));
        return { field, verdicts, document: documentOf(queue('jobs', codec)) };
      }),
    );
    for (const before of versions) {
      for (const after of versions) {
        const rejected = VALUES.filter((_value, index) => before.verdicts[index] && !after.verdicts[index]);
        if (rejected.length > 0 && breakingChanges(before.document, after.document).length === 0)
          missed.push({ before: before.field, after: after.field, rejected });
      }
    }
    expect(missed).toEqual([]);
  });

  it.each<[string, (codec: Codec<unknown, never>) => Contract]>([
    ['a topic', (codec) => topic('events', codec)],
    ['a queue', (codec) => queue('jobs', codec)],
    ['a response', (reply) => call('prices', { request: text(), reply })],
  ])('have the same breaking changes at any depth of %s', async (_kind, contractOf) => {
    const isBreaking = (before: string | undefined, after: string | undefined, wrappers: string[]) => {
      const [older, newer] = [before, after].map((field) => documentOf(contractOf(build({ field, wrappers }))));
      return breakingChanges(older, newer).length > 0;
    };
    const field = fc.option(exactField, { nil: undefined });
    await fc.assert(
      fc.property(field, field, nesting(5), (before, after, wrappers) => {
        expect(isBreaking(before, after, wrappers)).toBe(isBreaking(before, after, []));
      }),
      settings,
    );
  });

  it('are compared forty levels deep', () => {
    const wrappers = Array.from({ length: 40 }, (_item, index) => wrapperNames[index % wrapperNames.length]!);
    const [older, newer] = ['string', 'number'].map((field) => documentOf(queue('jobs', build({ field, wrappers }))));
    expect(breakingChanges(older, newer)[0]).toMatch(/\.field must be number now/);
  });

  it.each([
    { before: undefined, after: 'string', breaks: ['topic', 'queue'] },
    { before: undefined, after: 'optional', breaks: [] },
    { before: undefined, after: 'defaulted', breaks: [] },
    { before: 'string', after: undefined, breaks: ['topic'] },
    { before: 'string', after: 'optional', breaks: ['topic'] },
    { before: 'optional', after: 'string', breaks: ['topic', 'queue'] },
    { before: 'string', after: 'number', breaks: ['topic', 'queue'] },
    { before: 'int', after: 'number', breaks: ['topic'] },
    { before: 'choice', after: 'fewer', breaks: ['topic', 'queue'] },
    { before: 'fewer', after: 'short', breaks: ['topic'] },
    { before: 'string', after: 'short', breaks: ['topic', 'queue'] },
    { before: 'string', after: 'date', breaks: ['topic', 'queue'] },
    { before: 'trimmed', after: 'int', breaks: ['topic', 'queue'] },
  ])('from $before to $after break $breaks, inside each wrapper', ({ before, after, breaks }) => {
    for (const wrapper of wrapperNames) {
      const [older, newer] = [before, after].map((field) => {
        const codec = build({ field, wrappers: [wrapper] });
        return documentOf(topic('topic', codec), queue('queue', codec));
      });
      const broken = new Set(breakingChanges(older, newer).map((change) => change.split(':')[0]));
      expect({ wrapper, broken }).toEqual({ wrapper, broken: new Set(breaks) });
    }
  });
});
