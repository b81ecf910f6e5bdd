import { type ArgumentMetadata, BadRequestException, type PipeTransform } from '@nestjs/common';

const MAX_DEPTH = 32;

/** Rejects a body that would overflow the stack of `ValidationPipe`. That pipe skips a body without a class. */
export class NestingLimit implements PipeTransform {
  transform(value: unknown, { metatype }: ArgumentMetadata): unknown {
    if (metatype === Object || !isDeeperThan(value, MAX_DEPTH)) return value;
    throw new BadRequestException(`the body is nested more than ${MAX_DEPTH} levels deep`);
  }
}

function isDeeperThan(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return depth === 0 || Object.values(value).some((child) => isDeeperThan(child, depth - 1));
}
