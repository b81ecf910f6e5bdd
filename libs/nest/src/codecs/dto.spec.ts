import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Expose, Transform, Type } from 'class-transformer';
import { ArrayMaxSize, IsInt, IsString, ValidateNested } from 'class-validator';
import { dto } from './dto.js';

class Line {
  @Expose({ name: 'unit_price' })
  @Transform(({ value }) => value * 100)
  @IsInt()
  unitPrice!: number;
}

class Entity {
  @Expose({ name: 'order_id' })
  @IsString()
  orderId!: string;
}

class Order extends Entity {
  @Expose({ name: 'order_lines' })
  @Type(() => Line)
  @ArrayMaxSize(2)
  @ValidateNested({ each: true })
  lines!: Line[];
}

const codec = dto(Order);
const plain = { orderId: 'a', lines: [{ unitPrice: 2 }] };
const decoded = { orderId: 'a', lines: [{ unitPrice: 200 }] };

it.each([
  ['a plain object', plain],
  ['an instance', Object.assign(new Order(), plain)],
])('writes %s with its exposed names and reads it back', async (_, order) => {
  const bytes = codec.encode(order);
  expect(JSON.parse(Buffer.from(bytes).toString())).toEqual({ order_id: 'a', order_lines: [{ unit_price: 2 }] });
  expect(await codec.decode(bytes)).toEqual(decoded);
});

it('reads stored messages that use the property names', async () => {
  expect(await codec.decode(Buffer.from(JSON.stringify(plain)))).toEqual(decoded);
});

it.each([
  [2, ['orderId', 'lines.0.unitPrice', 'lines.1.unitPrice']],
  [3, ['orderId', 'lines']],
])('validates the items of a list of %i only if the list itself is valid', async (length, paths) => {
  const bytes = Buffer.from(JSON.stringify({ order_lines: Array.from({ length }, () => ({})) }));
  const { details } = (await Promise.resolve(codec.decode(bytes)).catch((reason: unknown) => reason)) as {
    details: { path: string }[];
  };
  expect(details.map(({ path }) => path).toSorted()).toEqual(paths.toSorted());
});
