import { JOB_LIMITS } from '@trunkline/bus/engine';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { HttpError } from '../core/route.js';
import type { Inputs } from '../inventory/inputs.js';

/** Kinds and sets have the same limit. */
const BYTES_MAX = JOB_LIMITS.tenantBytesMax;

/** The name of a kind, a tenant or a set. Text that UTF-8 would turn into another name gets a 400. */
export function jobNameIn(inputs: Inputs, field: string): string | undefined {
  const name = inputs.optionalText(field);
  if (name === undefined || (utf8(name).length <= BYTES_MAX && fromUtf8(utf8(name)) === name)) return name;
  throw new HttpError(400, `${field} must be valid text of at most ${BYTES_MAX} bytes as UTF-8.`);
}

export function requireJobName(inputs: Inputs, field: string): string {
  return jobNameIn(inputs, field) ?? inputs.text(field);
}

export type JobNames = { readonly [Field in 'kind' | 'tenant' | 'set']?: string | undefined };

export function jobFilterIn(inputs: Inputs): JobNames {
  return { kind: jobNameIn(inputs, 'kind'), tenant: jobNameIn(inputs, 'tenant'), set: jobNameIn(inputs, 'set') };
}

export function isFiltered({ kind, tenant, set }: JobNames): boolean {
  return (kind ?? tenant ?? set) !== undefined;
}
