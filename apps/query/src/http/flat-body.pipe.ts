import { type ArgumentMetadata, BadRequestException, type PipeTransform } from '@nestjs/common';

const MAX_FIELDS = 100;

/**
 * Rejects, with a 400, the bodies that `ValidationPipe` cannot handle: deep nesting overflows its stack, thousands of
 * fields block the process, and `IsEmail` throws on an unpaired surrogate.
 */
export class FlatBodyPipe implements PipeTransform {
  transform(body: unknown, { type }: ArgumentMetadata): unknown {
    if (type !== 'body' || typeof body !== 'object' || body === null) return body;
    if (Object.keys(body).length > MAX_FIELDS)
      throw new BadRequestException([`the body has more than ${MAX_FIELDS} fields`]);
    for (const [name, value] of Object.entries(body)) {
      if (typeof value === 'object' && value !== null) {
        throw new BadRequestException([`${name} must not be an object or an array`]);
      }
      if (typeof value === 'string' && /\p{Surrogate}/u.test(value)) {
        throw new BadRequestException([`${name} must be valid Unicode, but has a lone surrogate`]);
      }
    }
    return body;
  }
}
