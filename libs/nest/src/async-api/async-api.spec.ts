import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import { describeGaps } from '@trunkline/bus/internal';
import { Transform, Type } from 'class-transformer';
import { IsArray, IsEmail, IsIn, IsInt, IsOptional, IsString, Max, MinDate, ValidateNested } from 'class-validator';
import { JSONSchema } from 'class-validator-jsonschema';
import { z } from 'zod';
import {
  type Contract,
  type JsonSchema,
  asyncApi,
  breakingChanges,
  call,
  callError,
  dto,
  json,
  queue,
  schema,
  text,
  topic,
} from '../index.js';
import { pageOf } from './page.js';

class Line {
  @IsString() product!: string;
  @IsInt() @Max(100) count!: number;
}
class Order {
  @IsEmail() customer!: string;
  @IsIn(['web', 'shop']) from!: string;
  @IsOptional() @IsString() note?: string;
  @IsArray() @ValidateNested({ each: true }) @Type(() => Line) lines!: Line[];
}

const NotSold = callError<{ readonly since: string }>('NOT_SOLD');
const Sold = callError('SOLD OUT/now');
const contracts = [
  topic('orders.placed', dto(Order)),
  queue('email.send', schema(z.object({ to: z.string(), copies: z.number().optional() }))),
  call('price.of', { request: text(), reply: json<number>(), errors: [NotSold, Sold] }),
  call.stream('lines.of', { request: text(), item: dto(Line), errors: [NotSold] }),
  call.upload('lines.import', { request: text(), part: dto(Line), reply: json<number>(), errors: [NotSold] }),
];
const documentOf = (of: readonly Contract[]) =>
  asyncApi({ title: 'Shop', version: '1.2.0', contracts: of, handled: [] });

describe('the AsyncAPI document', () => {
  it('describes payloads from their classes and schemas, including nested classes', () => {
    const { channels } = documentOf(contracts);
    const line = {
      type: 'object',
      properties: { product: { type: 'string' }, count: { type: 'integer', maximum: 100 } },
      required: ['product', 'count'],
    };
    const tolerated = (type: string) => ({ type, 'x-trunkline-tolerated': true });
    const item = { ...line, type: undefined, anyOf: [{ type: 'object' }, tolerated('array')] };
    expect(channels['orders.placed']?.messages['message']?.payload).toEqual({
      type: 'object',
      properties: {
        customer: { type: 'string', format: 'email' },
        from: { type: 'string', enum: ['web', 'shop'] },
        note: { anyOf: [{ type: 'string' }, tolerated('null')] },
        lines: { type: 'array', items: item },
      },
      required: ['customer', 'from', 'lines'],
    });
    expect(channels['lines.of.inbox']?.messages['message']?.payload).toEqual(line);
    expect(channels['lines.import']?.messages['part']?.payload).toEqual(line);
    expect(channels['email.send']?.messages['message']?.payload).toMatchObject({ required: ['to'] });
  });
});

describe('a field that cannot be described', () => {
  it('loses only its own schema, and is named', () => {
    const parcel = z.object({ id: z.string(), stops: z.array(z.object({ at: z.coerce.date() })), size: z.custom() });
    const document = documentOf([topic('parcels', schema(parcel))]);
    expect(document.channels['parcels']?.messages['message']?.payload).toMatchObject({
      properties: { id: { type: 'string' } },
    });
    expect(describeGaps(document)).toEqual([
      'parcels: payload.stops[].at is not fully described: z.coerce.date() converts other values',
      'parcels: payload.size is not fully described: z.custom() has no JSON Schema',
    ]);
  });

  it('does not stop the description of its class', () => {
    class Sender {
      @IsIn([null, 'web']) from!: string | null;
      @MinDate(() => new Date()) at!: Date;
      @Transform(({ value }) => String(value)) @IsString() name!: string;
    }
    const document = documentOf([topic('senders', dto(Sender))]);
    expect(document.channels['senders']?.messages['message']?.payload).toMatchObject({
      properties: { from: { enum: [null, 'web'] }, at: { anyOf: [{ format: 'date' }, { format: 'date-time' }] } },
    });
    expect(describeGaps(document).map((gap) => gap.split(' ')[1])).toEqual(['payload.name']);
  });
});

it('classes of one name have their own schemas, with the additions of @JSONSchema', () => {
  const [first, second] = ['a', 'b'].map((name) => {
    class Same {}
    for (const decorate of [IsString(), JSONSchema({ description: name })]) decorate(Same.prototype, name);
    return dto(Same).jsonSchema?.()['properties'];
  });
  expect([first, second]).toEqual([
    { a: { type: 'string', description: 'a' } },
    { b: { type: 'string', description: 'b' } },
  ]);
});

it('the page prefers what @JSONSchema says of an optional field', () => {
  class Contact {
    @JSONSchema({ format: 'idn-email' }) @IsOptional() @IsEmail() address?: string;
  }
  expect(pageOf(documentOf([topic('contacts', dto(Contact))]), '')).toContain('<td>idn-email</td>');
});

it('the page lists the fields of named and recursive schemas', () => {
  const money = z.object({ cents: z.int() }).meta({ id: 'Money' });
  const folder: z.ZodType = z.object({
    price: money.optional(),
    at: z.coerce.date(),
    children: z.array(z.lazy(() => folder)),
  });
  const rows = [
    ...pageOf(documentOf([topic('folders', schema(folder))]), '').matchAll(
      /<tr><td><code>(.*?)<\/code><\/td><td><code>(.*?)</g,
    ),
  ];
  expect(rows.map(([, path, type]) => `${path} ${type}`)).toEqual([
    'price object',
    'price.cents integer',
    'at string',
    'children object[]',
  ]);
});

describe('errors that a call declares', () => {
  it.each(['price.of', 'lines.of', 'lines.import'])('are responses of %s, identified by a header', (name) => {
    expect(documentOf(contracts).channels[`${name}.inbox`]?.messages['error.NOT_SOLD']).toMatchObject({
      name: 'NOT_SOLD',
      headers: { properties: { 'tl-error-code': { const: 'NOT_SOLD' } }, required: ['tl-error-code'] },
    });
  });

  it('break older callers when they are removed, not when they are added', () => {
    const [before, after] = [[NotSold], []].map((errors) =>
      documentOf([call('price.of', { request: text(), reply: text(), errors })]),
    );
    expect(breakingChanges(before!, after!)).toEqual(['price.of.inbox: the error NOT_SOLD was removed']);
    expect(breakingChanges(after!, before!)).toEqual([]);
  });
});

describe('a newer document', () => {
  const of = (jsonSchema: JsonSchema) => ({ ...json<unknown>(), jsonSchema: () => jsonSchema });
  const object = (properties: JsonSchema, ...required: string[]): JsonSchema => ({
    type: 'object',
    properties,
    required,
  });
  const changes = (
    create: (jsonSchema: JsonSchema) => Contract,
    oldSchema: JsonSchema,
    newSchema: JsonSchema,
  ): string[] => breakingChanges(documentOf([create(oldSchema)]), documentOf([create(newSchema)]));
  const job = (jsonSchema: JsonSchema): Contract => queue('jobs', of(jsonSchema));
  const event = (jsonSchema: JsonSchema): Contract => topic('events', of(jsonSchema));
  const response = (jsonSchema: JsonSchema): Contract => call('ask', { request: text(), reply: of(jsonSchema) });
  const a = { type: 'string' };
  const b = { type: 'integer' };

  it('breaks nothing with new contracts and new optional properties', () => {
    expect(breakingChanges(documentOf(contracts.slice(1)), documentOf(contracts))).toEqual([]);
    for (const create of [job, event, response])
      expect(changes(create, object({ a }, 'a'), object({ a, b }, 'a'))).toEqual([]);
    expect(changes(job, object({ b }), object({ b: { type: 'number' } }))).toEqual([]);
    expect(changes(response, object({ a }), object({ a, b }, 'a', 'b'))).toEqual([]);
  });

  it('reports each contract that was removed or changed its kind', () => {
    expect(breakingChanges(documentOf(contracts), documentOf(contracts.slice(1)))).toEqual([
      'publish.orders.placed: the operation was removed',
      'orders.placed: the channel was removed',
    ]);
    expect(breakingChanges(documentOf([job({})]), documentOf([topic('jobs', json())]))).toHaveLength(1);
  });

  it('breaks senders when it requires more or accepts less', () => {
    expect(changes(job, object({ a }, 'a'), object({ a, b }, 'a', 'b'))).toEqual([
      'jobs: payload.b is required now; older messages may be rejected',
    ]);
    expect(changes(job, object({ a }), object({ a: b }))).toEqual([
      'jobs: payload.a must be integer now; older messages may be rejected',
    ]);
    expect(changes(job, { type: 'integer', maximum: 9 }, { type: 'integer', maximum: 5 })).toHaveLength(1);
    expect(changes(job, { type: 'integer', minimum: 1 }, { type: 'integer', minimum: 2 })).toHaveLength(1);
    expect(changes(job, { type: 'integer', minimum: 2 }, { type: 'integer', minimum: 1 })).toEqual([]);
    expect(changes(job, { enum: ['x', 'y'] }, { enum: ['x'] })).toHaveLength(1);
    expect(changes(job, { type: 'array', items: a }, { type: 'array', items: b })).toHaveLength(1);
  });

  it('follows references that lead to each other, and reports a shared definition wherever it is used', () => {
    const tree = (id: JsonSchema): JsonSchema => ({
      ...object({ left: { $ref: '#/definitions/a' }, right: { $ref: '#/definitions/b' } }),
      definitions: { a: object({ b: { $ref: '#/definitions/b' }, id }), b: object({ a: { $ref: '#/definitions/a' } }) },
    });
    const paths = changes(job, tree(a), tree(b)).map((change) => change.split(' ')[1]);
    expect(paths).toEqual(['payload.left.id', 'payload.right.a.id']);
  });

  it('compares the keys and values of a map, and closed objects', () => {
    const map = (additionalProperties: unknown, maxLength = 9) => ({
      type: 'object',
      additionalProperties,
      propertyNames: { maxLength },
    });
    expect([
      changes(job, map(a), map(b)),
      changes(job, map(a), map(a, 3)),
      changes(job, object({ a }), { ...object({ a }), additionalProperties: false }),
    ]).toEqual([
      ['jobs: payload.* must be integer now; older messages may be rejected'],
      ['jobs: payload has a key that is limited to maxLength 3 now; older messages may be rejected'],
      ['jobs: payload.* is not allowed now; older messages may be rejected'],
    ]);
  });

  it('breaks readers when a required property becomes optional or is removed', () => {
    const removed = 'payload.a is required by older readers; newer messages may be rejected';
    expect(changes(response, object({ a }, 'a'), object({ a }))).toEqual([`ask.inbox: ${removed}`]);
    expect(changes(event, object({ a }, 'a'), object({}))).toEqual([`events: ${removed}`]);
    expect(changes(job, object({ a }, 'a'), object({}))).toEqual([]);
  });
});
