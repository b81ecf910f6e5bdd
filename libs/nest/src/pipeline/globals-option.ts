import { inspect } from 'node:util';
import type { Type } from '@nestjs/common';
import { misuse } from '../errors.js';

/** Which kinds of global enhancers run on handlers. Default: true for each. */
export interface GlobalEnhancers {
  readonly guards?: boolean;
  readonly interceptors?: boolean;
  readonly pipes?: boolean;
  readonly filters?: boolean;
}

/** The `globalEnhancers` option. A list has the classes whose global instances run. */
export type GlobalsOption = boolean | GlobalEnhancers | readonly Type<object>[];

export type Kind = keyof GlobalEnhancers;

export const KINDS: readonly Kind[] = ['guards', 'interceptors', 'pipes', 'filters'];

/** Throws `MISUSE` for an invalid option. */
export function checkGlobalsOption(option: unknown): void {
  if (option === undefined || isValid(option)) return;
  throw misuse(
    `globalEnhancers must be true, false or an object of booleans for ${KINDS.join(', ')}, ` +
      `or a list of classes, got ${inspect(option, { depth: 1, breakLength: Infinity })}`,
  );
}

/** Whether the option enables an enhancer, rather than leaving it at its default. */
export function isEnabledByOption(option: GlobalsOption | undefined, kind: Kind, instance: unknown): boolean {
  return isList(option) ? isListed(option, classOf(instance)) : settingOf(option, kind) === true;
}

export function settingOf(option: boolean | GlobalEnhancers | undefined, kind: Kind): boolean | undefined {
  return typeof option === 'boolean' ? option : option?.[kind];
}

export function isList(option: unknown): option is readonly Type<object>[] {
  return Array.isArray(option);
}

/** A subclass of a listed class counts as listed. */
export function isListed(list: readonly Type<object>[], type: Function | undefined): boolean {
  return list.some((listed) => type === listed || type?.prototype instanceof listed);
}

export function classOf(instance: unknown): Function | undefined {
  return instance?.constructor;
}

function isValid(option: unknown): boolean {
  if (isList(option)) return option.every((type) => typeof type === 'function' && type.prototype !== undefined);
  if (typeof option !== 'object' || option === null) return typeof option === 'boolean';
  return Object.entries(option).every(
    ([kind, value]) => KINDS.includes(kind as Kind) && (value === undefined || typeof value === 'boolean'),
  );
}
