import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Type } from 'class-transformer';
import { IsArray, IsEmail, IsIn, IsInt, IsOptional, IsString, Max, ValidateNested } from 'class-validator';
import { z } from 'zod';
import { asyncApi, call, callError, cloudEvent, dto, json, queue, schema, text, topic } from '@trunkline/nest';
import { parse, parserErrors } from './parser.js';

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

it('the official parser accepts the AsyncAPI document', async () => {
  const generated = asyncApi({ title: 'Shop', version: '1.2.0', contracts, handled: ['email.send'] });
  const { document, diagnostics } = await parse(generated);
  expect(diagnostics.filter(({ severity }) => severity === 0)).toEqual([]);
  expect(document?.operations().filterByReceive()).toHaveLength(1);
  expect(document?.channels().get('orders.placed')?.messages()).toHaveLength(1);
  expect(document?.channels().get('price.of.inbox')?.messages()).toHaveLength(3);
});

it('references lead to their schemas from kinds, parts, replies and the data of a CloudEvent', async () => {
  const tree = schema(z.object({ extra: z.json(), price: z.int().meta({ id: 'Cents' }) }));
  const events = topic('events', cloudEvent(tree));
  const jobs = queue('jobs', tree);
  jobs.jobKind('resize/small', tree);
  const all = [events, jobs, call.upload('files', { request: tree, part: tree, reply: tree })];
  expect(await parserErrors(asyncApi({ title: 'Shop', version: '1', contracts: all }))).toEqual([]);
});

it("a custom codec's id and its references to other files do not reach the document", async () => {
  const properties = { id: { $ref: '#/definitions/id' }, owner: { $ref: 'user.json' } };
  const jsonSchema = () => ({ $id: 'urn:shop:order', properties, definitions: { id: { type: 'string' } } });
  const generated = asyncApi({ title: 'Shop', version: '1', contracts: [topic('orders', { ...json(), jsonSchema })] });
  expect(await parserErrors(generated)).toEqual([]);
  await expect(parse({ $ref: 'user.json' })).rejects.toThrow('leads outside the document');
});
