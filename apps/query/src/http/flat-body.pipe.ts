import { type ArgumentMetadata, BadRequestException, type PipeTransform } from '@nestjs/common';

/**
 * Rejects, with a 400, the bodies on which `ValidationPipe` would crash: deep nesting overflows its stack, and
 * `IsEmail` throws on an unpaired surrogate.
 */
export class FlatBodyPipe implements PipeTransform {
  transform(body: unknown, { type }: ArgumentMetadata): unknown {
    if (type !== 'body' || typeof body !== 'object' || body === null) return body;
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
