import { type ArgumentMetadata, BadRequestException, type PipeTransform } from '@nestjs/common';

const MAX_DEPTH = 32;
/** The largest valid body, a newsletter with 1,000 recipients and 20 attachments, has about 1,100 values. */
const MAX_VALUES = 5_000;

/**
 * Rejects a body that is so deep that `ValidationPipe` would overflow the stack, or so wide that it would block the
 * process. A body without a DTO class is not checked, because `ValidationPipe` skips it.
 */
export class BodyLimitsPipe implements PipeTransform {
  transform(body: unknown, { metatype }: ArgumentMetadata): unknown {
    let count = 0;
    const check = (value: unknown, depth: number): void => {
      if (typeof value !== 'object' || value === null) return;
      if (depth === MAX_DEPTH) throw new BadRequestException(`the body is nested more than ${MAX_DEPTH} levels deep`);
      count += (Array.isArray(value) ? value : Object.keys(value)).length;
      if (count > MAX_VALUES) throw new BadRequestException(`the body has more than ${MAX_VALUES} fields and items`);
      for (const child of Object.values(value)) check(child, depth + 1);
    };
    if (metatype !== Object) check(body, 0);
    return body;
  }
}
