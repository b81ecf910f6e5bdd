import 'reflect-metadata';
import { describe, expect, it } from '@jest/globals';
import { Type } from 'class-transformer';
import { IsArray, IsEmail, IsIn, IsInt, IsOptional, IsString, Max, ValidateNested } from 'class-validator';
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
    expect(channels['orders.placed']?.messages['message']?.payload).toEqual({
      type: 'object',
      properties: {
        customer: { type: 'string', format: 'email' },
        from: { type: 'string', enum: ['web', 'shop'] },
        note: { type: 'string' },
        lines: { type: 'array', items: line },
      },
      required: ['customer', 'from', 'lines'],
    });
    expect(channels['lines.of.inbox']?.messages['message']?.payload).toEqual(line);
    expect(channels['lines.import']?.messages['part']?.payload).toEqual(line);
    expect(channels['email.send']?.messages['message']?.payload).toMatchObject({ required: ['to'] });
  });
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

  it('breaks readers when a required property becomes optional or is removed', () => {
    const removed = 'payload.a is required by older readers; newer messages may be rejected';
    expect(changes(response, object({ a }, 'a'), object({ a }))).toEqual([`ask.inbox: ${removed}`]);
    expect(changes(event, object({ a }, 'a'), object({}))).toEqual([`events: ${removed}`]);
    expect(changes(job, object({ a }, 'a'), object({}))).toEqual([]);
  });
});
