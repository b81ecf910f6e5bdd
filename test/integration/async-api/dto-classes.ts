import 'reflect-metadata';
import { Expose, Transform, Type } from 'class-transformer';
import * as v from 'class-validator';
import type { Family } from './generated-contracts.js';

/** The decorators of a property from top to bottom, its declared type, and its initial value. */
interface Field {
  readonly decorators: readonly PropertyDecorator[];
  readonly designType: unknown;
  readonly initial?: unknown;
  /** The class, if the field holds exactly one instance of it. */
  readonly holds?: Class;
}
type Class = new () => object;

enum Level {
  Low,
  High,
}

let names = 0;
const field = (designType: unknown, ...decorators: PropertyDecorator[]): Field => ({ designType, decorators });
const each = { each: true };

function classOf(fields: (self: Class) => Record<string, Field>, base: Class = class {}): Class {
  const initial: Record<string, unknown> = {};
  const created = class extends base {
    constructor() {
      super();
      Object.assign(this, initial);
    }
  };
  Object.defineProperty(created, 'name', { value: `Dto${++names}` });
  for (const [name, { decorators, designType, initial: value }] of Object.entries(fields(created))) {
    if (value !== undefined) initial[name] = value;
    Reflect.defineMetadata('design:type', designType, created.prototype, name);
    for (const decorate of decorators.toReversed()) decorate(created.prototype, name);
  }
  return created;
}

const one = (type: Class): Field => ({
  ...field(
    type,
    v.IsObject(),
    v.ValidateNested(),
    Type(() => type),
  ),
  holds: type,
});
const many = (type: Class): Field =>
  field(
    Array,
    v.IsArray(),
    v.ValidateNested(each),
    Type(() => type),
  );
const holding = (fields: Record<string, Field>): Field => one(classOf(() => fields));
const point = (): Class => classOf(() => ({ a: field(Number, v.IsInt()) }));
const nested =
  (designType: unknown, ...decorators: PropertyDecorator[]) =>
  () => {
    const type = point();
    return field(
      designType ?? type,
      ...decorators,
      Type(() => type),
    );
  };
const wrapper = (use: (type: Class) => Field, value: (item: unknown) => unknown) => ({
  wrap: (inner: Field) => holding({ outer: use(classOf(() => ({ inner }))) }),
  value: (inner: unknown) => ({ outer: value({ inner }) }),
});

export const DTO: Family<Field> = {
  exact: {
    string: () => field(String, v.IsString()),
    short: () => field(String, v.MaxLength(3), v.IsString()),
    filled: () => field(String, v.IsString(), v.IsNotEmpty()),
    lower: () => field(String, v.Matches(/^[a-z]+$/)),
    email: () => field(String, v.IsEmail()),
    uuid: () => field(String, v.IsUUID()),
    number: () => field(Number, v.IsNumber()),
    int: () => field(Number, v.IsInt()),
    filledInt: () => field(Number, v.IsNotEmpty(), v.IsInt()),
    positive: () => field(Number, v.IsPositive()),
    small: () => field(Number, v.Min(0), v.Max(5), v.IsInt()),
    smallNumber: () => field(Number, v.Min(0), v.Max(5), v.IsNumber()),
    boolean: () => field(Boolean, v.IsBoolean()),
    choice: () => field(String, v.IsIn(['a', 'abc'])),
    fewer: () => field(String, v.IsIn(['a'])),
    mixed: () => field(Object, v.IsIn([1, 'a'])),
    level: () => field(Number, v.IsEnum(Level)),
    levels: () => field(Array, v.IsArray(), v.IsEnum(Level, each)),
    optional: () => field(String, v.IsOptional(), v.IsString()),
    optionalChoice: () => field(String, v.IsOptional(), v.IsIn(['a'])),
    defaulted: () => ({ ...field(String, v.IsString()), initial: 'a' }),
    defined: () => field(Object, v.IsDefined()),
    allowed: () => field(Object, v.Allow()),
    empty: () => field(Object, v.IsEmpty()),
    object: () => field(Object, v.IsObject()),
    strings: () => field(Array, v.IsArray(), v.IsString(each)),
    pair: () => field(Array, v.ArrayMaxSize(1), v.IsString(each)),
    eachOnly: () => field(Array, v.IsString(each)),
  },
  lenient: {
    date: () =>
      field(
        Date,
        v.IsDate(),
        Type(() => Date),
      ),
    dates: () =>
      field(
        Array,
        v.IsDate(each),
        Type(() => Date),
      ),
    recent: () =>
      field(
        Date,
        v.MinDate(new Date(0)),
        Type(() => Date),
      ),
    dateString: () => field(String, v.IsDateString()),
    iso: () => field(String, v.IsISO8601()),
    numberString: () => field(String, v.IsNumberString()),
    booleanString: () => field(String, v.IsBooleanString()),
    hexadecimal: () => field(String, v.IsHexadecimal()),
    contains: () => field(String, v.Contains('+1')),
    anyCase: () => field(String, v.Matches(/^abc$/i)),
    divisible: () => field(Number, v.IsDivisibleBy(2)),
    unique: () => field(Array, v.ArrayUnique()),
    converted: () =>
      field(
        Number,
        Type(() => Number),
        v.IsInt(),
      ),
    trimmed: () =>
      field(
        String,
        Transform(({ value }) => String(value).trim()),
        v.MaxLength(4),
      ),
    supplied: () =>
      field(
        String,
        Expose(),
        Transform(({ value }) => value ?? 'a'),
        v.IsString(),
      ),
    conditional: () =>
      field(
        Object,
        v.ValidateIf((_, value) => value !== null),
        v.IsString(),
      ),
    onlyFilled: () => field(Number, v.IsNotEmpty()),
    latitude: () => field(Number, v.IsLatitude()),
    latitudes: () => field(Array, v.IsLatitude(each)),
    checkedLatitude: () => field(Object, v.IsLatitude(), v.IsInt()),
    different: () => field(String, v.NotEquals('a')),
    nestedOnly: nested(undefined, v.ValidateNested()),
    nestedDefined: nested(undefined, v.IsDefined(), v.ValidateNested()),
    nestedFilled: nested(undefined, v.IsNotEmpty(), v.ValidateNested()),
    nestedEach: nested(Array, v.ValidateNested(each)),
    nestedOptional: nested(Array, v.IsOptional(), v.ValidateNested(each)),
    singleWithEach: nested(undefined, v.ValidateNested(each)),
    listWithoutEach: nested(Array, v.IsArray(), v.ValidateNested()),
    renamedNested: nested(undefined, Expose({ name: 'other' }), v.IsOptional(), v.ValidateNested()),
    renamedList: nested(Array, Expose({ name: 'other' }), v.IsOptional(), v.IsArray(), v.ValidateNested(each)),
    renamedLatitude: () => field(Number, Expose({ name: 'other' }), v.IsOptional(), v.IsLatitude()),
    untyped: () => field(point(), v.ValidateNested()),
    plain: () => one(classOf(() => ({}))),
    overridden: () => {
      const base = classOf(() => ({ a: field(String, v.IsString(), v.MinLength(2)) }));
      return one(classOf(() => ({ a: field(Number, v.IsInt()) }), base));
    },
  },
  wrappers: {
    object: wrapper(one, (item) => item),
    array: wrapper(many, (item) => [item]),
    optional: wrapper(
      (type) =>
        field(
          type,
          v.IsOptional(),
          v.ValidateNested(),
          Type(() => type),
        ),
      (item) => item,
    ),
    map: wrapper(
      (type) =>
        field(
          Map,
          v.ValidateNested(each),
          Type(() => type),
        ),
      (item) => ({ key: item }),
    ),
    inherited: wrapper(
      (type) => one(classOf(() => ({}), type)),
      (item) => item,
    ),
    subtype: wrapper(
      (value) => {
        const base = classOf(() => ({}));
        const subTypes = [
          { name: 'a', value: point() },
          { name: 'b', value },
        ];
        return field(
          base,
          v.ValidateNested(),
          Type(() => base, { discriminator: { property: 'kind', subTypes } }),
        );
      },
      (item) => ({ kind: 'b', ...(item as object) }),
    ),
    renamed: {
      wrap: (inner) => holding({ inner: { ...inner, decorators: [...inner.decorators, Expose({ name: 'in_side' })] } }),
      value: (inner) => ({ in_side: inner }),
    },
    recursive: {
      wrap: (inner) => one(classOf((self) => ({ children: many(self), inner }))),
      value: (inner) => ({ children: [{ children: [], inner }], inner }),
    },
  },
  holding,
  codec: ({ holds }, { dto }) => dto(holds!),
};
