// The send form of a console, also that of an older one, validates with the schema that a service announces.
import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Type } from 'class-transformer';
import { IsArray, IsIn, IsInt, IsOptional, IsString, ValidateNested } from 'class-validator';
import { z } from 'zod';
import { type Codec, dto, queue, schema } from '@trunkline/nest';
import { announcedContract } from '../../../libs/bus/src/operations/announcements/announced-contracts.js';
import { describeContract, encodeInput } from '../../../libs/console/src/send/payload-input.js';

class Line {
  @Type(() => Number) @IsInt() count!: number;
}
class Order {
  @IsOptional() @IsString() note?: string;
  @IsOptional() @IsIn(['web', 'shop']) from?: string;
  @IsOptional() @IsArray() @ValidateNested({ each: true }) @Type(() => Line) lines?: Line[];
}

const announced = (codec: Codec<unknown, never>) => announcedContract(queue('orders', codec), true);

it.each([
  ['{"note":1}', 'note must be string,null'],
  ['{"lines":[{"count":"many"}]}', 'lines.0.count must be integer'],
  ['{"lines":[1]}', 'lines.0 must be object'],
])('the console rejects %s with one reason', async (text, reason) => {
  await expect(encodeInput(announced(dto(Order)), text)).rejects.toMatchObject({
    message: `Invalid payload for orders: ${reason}`,
  });
});

it('the console checks the declared type of a coerced zod field', async () => {
  const contract = announced(schema(z.object({ count: z.coerce.number() })));
  await expect(encodeInput(contract, '{"count":"many"}')).rejects.toThrow('count must be number');
});

it('the console accepts its own example, and null in an optional field', async () => {
  const contract = announced(dto(Order));
  const { example } = describeContract(contract);
  expect(JSON.parse(example)).toEqual({ note: '', from: 'web', lines: [{ count: 0 }] });
  for (const text of [example, '{"note":null,"from":null,"lines":null}'])
    expect(await encodeInput(contract, text)).toMatchObject({ notes: [] });
});
