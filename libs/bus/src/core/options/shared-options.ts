import { TrunklineError } from '../errors/error.js';
import type { Batched, WorkOptions } from './handler-options.js';
import { typeName } from './input-types.js';

/** The options in which the handlers of one subscription may differ. */
const OWN_OPTIONS = ['retry', 'timeoutMs', 'leaseMs', 'drainMs', 'interceptors', 'idempotent'];

/** Throws `MISUSE` if the handlers of two kinds differ in an option of the subscription that they share. */
export function checkSharedOptions(
  subject: string,
  owner: 'queue' | 'group',
  first: WorkOptions & Partial<Batched>,
  second: WorkOptions & Partial<Batched>,
): void {
  const names = Object.keys({ ...first, ...second }).filter((name) => !OWN_OPTIONS.includes(name));
  const different = names.find((name) => !isSame(sharedPart(first, name), sharedPart(second, name)));
  if (different === undefined) return;
  const other = `another handler of this ${owner}`;
  const detail =
    different === 'rate' && first.rate?.by && second.rate?.by && first.rate.by !== second.rate.by
      ? `rate.by is not the same function as in ${other}; its kinds share the rate, so define the function once and pass it to each`
      : different === 'batch' && first.batch?.by && second.batch?.by && first.batch.by !== second.batch.by
        ? `batch.by is not the same function as in ${other}; define the function once and pass it to each`
        : `${different} differs from ${other}; its kinds share it, so give each the same`;
  throw new TrunklineError('MISUSE', `${subject}: ${detail}`);
}

/** Each kind has its own payload, and so its own `rate.cost`. */
function sharedPart(options: WorkOptions, name: string): unknown {
  if (name !== 'rate') return Reflect.get(options, name);
  return options.rate ? { ...options.rate, cost: undefined } : undefined;
}

function isSame(first: unknown, second: unknown): boolean {
  if (typeName(first) !== 'Object' || typeName(second) !== 'Object') return first === second;
  const [left, right] = [first as Record<string, unknown>, second as Record<string, unknown>];
  return Object.keys({ ...left, ...right }).every((name) => isSame(left[name], right[name]));
}
