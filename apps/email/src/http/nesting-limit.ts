import { type ArgumentMetadata, BadRequestException, type PipeTransform } from '@nestjs/common';

const MAX_DEPTH = 32;

/**
 * Rejects a body that is nested so deeply that it would overflow the stack in `ValidationPipe`. A body without a DTO
 * class is not checked, because `ValidationPipe` skips it.
 */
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
