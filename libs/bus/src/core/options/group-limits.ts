import { fromUtf8, utf8 } from '@trunkline/kernel';
import { TrunklineError } from '../errors/error.js';
import type { RateLimit } from './rate-limit.js';
import { typeName, wrongType } from './input-types.js';
import type { TenantLimitOptions } from './tenant-limits.js';

/** The stored limits of a group. Each one replaces the handlers' option of the same name. */
export interface GroupLimits extends TenantLimitOptions {
  /** For each process: 1 to 10,000. It counts batches for a batch handler. */
  readonly concurrency?: number;
  /** For all processes together: 1 to 100,000. */
  readonly globalConcurrency?: number;
  /** A handler keeps its `rate.by`, and its `rate.global` unless that is given. */
  readonly rate?: Omit<RateLimit, 'by'>;
}

export type LimitName = keyof GroupLimits;

/** `null` removes a limit. One that is omitted or undefined stays as it is. */
export type GroupLimitChanges = { readonly [Name in LimitName]?: GroupLimits[Name] | null | undefined };

/** One limit of one group, as the pauses channel holds it. */
export interface LimitRecord {
  readonly group: string;
  readonly name: LimitName;
  /** Undefined if the limit was removed or is invalid. */
  readonly value: GroupLimits[LimitName];
  readonly isInvalid?: true;
}

export const CONCURRENCY_MAX = 10_000;
export const GLOBAL_CONCURRENCY_MAX = 100_000;
export const RATE_MAX = { count: 100_000, perMs: 86_400_000 };

const CHECKS: Readonly<Record<LimitName, (value: unknown) => string | undefined>> = {
  concurrency: (value) => integerProblem('', value, CONCURRENCY_MAX),
  globalConcurrency: (value) => integerProblem('', value, GLOBAL_CONCURRENCY_MAX),
  rate: (value) => rateProblem(value, true),
  tenantConcurrency: (value) => integerProblem('', value, GLOBAL_CONCURRENCY_MAX),
  tenantRate: (value) => rateProblem(value, false),
};

/** What is wrong with a value, as the text that follows the limit's name. */
export function limitProblem(name: LimitName, value: unknown): string | undefined {
  return CHECKS[name](value);
}

export const LIMIT_NAMES = Object.keys(CHECKS) as readonly LimitName[];

/** No group name contains a slash, so such a key cannot be mistaken for the pause of a group. */
const SEPARATOR = '/limits/';
const RECORD_BYTES_MAX = 1_024;

/** Each limit has a key of its own, so that concurrent changes of different limits do not overwrite each other. */
export function limitKey(group: string, name: LimitName): string {
  return `${group}${SEPARATOR}${name}`;
}

/** The records that store these changes. Throws `MISUSE` if any of them is invalid. */
export function encodeLimitChanges(
  group: string,
  changes: GroupLimitChanges,
): readonly { readonly key: Uint8Array; readonly value: Uint8Array | null }[] {
  if (typeName(changes) !== 'Object') throw wrongType(`${group}: the limits`, 'an object', changes);
  return Object.entries(changes).flatMap(([name, value]) => {
    if (!isLimitName(name))
      throw new TrunklineError('MISUSE', `${group}: there is no limit "${name}"; use ${LIMIT_NAMES.join(', ')}`);
    if (value === undefined) return [];
    const problem = value === null ? undefined : CHECKS[name](value);
    if (problem !== undefined) throw new TrunklineError('MISUSE', `${group}: ${name}${problem}`);
    return [{ key: utf8(limitKey(group, name)), value: value === null ? null : utf8(JSON.stringify(value)) }];
  });
}

/** Returns undefined for a pause, and for a limit that only a later release knows. */
export function decodeLimitRecord(key: Uint8Array | null, value: Uint8Array | null): LimitRecord | undefined {
  if (key === null || key.byteLength > RECORD_BYTES_MAX) return undefined;
  const [group = '', name = '', further] = fromUtf8(key).split(SEPARATOR);
  if (!isLimitName(name) || further !== undefined) return undefined;
  if (value === null) return { group, name, value: undefined };
  const parsed = value.byteLength > RECORD_BYTES_MAX ? undefined : parseJson(value);
  if (CHECKS[name](parsed) !== undefined) return { group, name, value: undefined, isInvalid: true };
  return { group, name, value: parsed as LimitRecord['value'] };
}

/** A group's limits after one of its records. */
export function withLimit(limits: GroupLimits, { name, value }: LimitRecord): GroupLimits {
  const { [name]: _previous, ...others } = limits;
  return value === undefined ? others : { ...others, [name]: value };
}

function isLimitName(name: string): name is LimitName {
  return Object.hasOwn(CHECKS, name);
}

function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(fromUtf8(bytes));
  } catch {
    return undefined;
  }
}

function integerProblem(path: string, value: unknown, max: number): string | undefined {
  if (typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max) return undefined;
  return `${path} must be an integer from 1 to ${max}, got ${typeof value === 'number' ? value : typeName(value)}`;
}

function rateProblem(rate: unknown, allowsGlobal: boolean): string | undefined {
  if (typeName(rate) !== 'Object') return ` must be an object with count and perMs, got ${typeName(rate)}`;
  const { count, perMs, global = false, ...others } = rate as Readonly<Record<string, unknown>>;
  const [unknown] = Object.keys(others);
  if (!allowsGlobal && (unknown !== undefined || global !== false)) return ' takes only count and perMs';
  if (unknown !== undefined) return `.${unknown} cannot be stored; use count, perMs and global`;
  if (typeof global !== 'boolean') return `.global must be a boolean, got ${typeName(global)}`;
  return integerProblem('.count', count, RATE_MAX.count) ?? integerProblem('.perMs', perMs, RATE_MAX.perMs);
}
