import { randomBytes } from 'node:crypto';

/**
 * A unique id for a member that gives up its keyed jobs `keyedLeaseMs` after their last renewal. The id states that time,
 * because the member that takes over may have other settings.
 */
export function newMemberId(keyedLeaseMs: number): string {
  return `${randomBytes(12).toString('hex')}-${Math.ceil(keyedLeaseMs)}`;
}

/** Undefined for a member of an earlier release, which keeps its keyed jobs until their claims expire. */
export function keyedLeaseMsOf(memberId: string): number | undefined {
  const stated = /-(\d{1,9})$/.exec(memberId);
  return stated === null ? undefined : Number(stated[1]);
}
