import { ServiceUnavailableException } from '@nestjs/common';
import { TrunklineError } from 'trunkline';

/** Turns a bus error into a 503 response. The message may have been stored despite the error. */
export function throwUnavailable(reason: unknown): never {
  if (!(reason instanceof TrunklineError)) throw reason;
  const { code, message } = reason;
  throw new ServiceUnavailableException({ statusCode: 503, code, message });
}
