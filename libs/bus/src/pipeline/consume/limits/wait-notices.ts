import { joinConditions, shellCommand } from '@trunkline/kernel';
import type { HandlerHealth } from '../../../core/monitoring/health.js';
import type { ReportedWait } from './limit-accounts.js';
import type { LimitPolicy } from './limit-policy.js';
import type { RateLimiter } from './rate-limiter.js';

/** The notice of a longer hold says how to end it. */
const BRIEF_HOLD_MS = 60_000;

type WaitHealth = Pick<HandlerHealth, 'isHeld' | 'heldUntilMs' | 'notice'>;

/** Describes the hold of a handler without a named limit. */
export function describeOwnHold(holdMs: number, nowMs: number): WaitHealth {
  const heldUntilMs = endOf(holdMs, nowMs);
  const advice = holdMs > BRIEF_HOLD_MS ? ' (to end that, restart this process)' : '';
  return {
    isHeld: true,
    heldUntilMs,
    notice: `SlowDown holds this handler until ${new Date(heldUntilMs).toISOString()}${advice}`,
  };
}

/** Describes the holds of a named limit, and the waits that its current numbers do not explain. */
export function describeLimitWaits(policy: LimitPolicy, nowMs: number): WaitHealth {
  const { holds, excessWaits } = policy.accounts;
  const notices: string[] = [];
  if (holds.length > 0) {
    const long = holds.filter(({ waitMs }) => waitMs > BRIEF_HOLD_MS);
    notices.push(`SlowDown holds ${subjectOf(policy, holds, nowMs)}${adviceFor(policy, long)}`);
  }
  if (excessWaits.length > 0) {
    const advice = adviceFor(policy, excessWaits);
    notices.push(
      `earlier runs use up ${subjectOf(policy, excessWaits, nowMs)}, longer than its numbers explain${advice}`,
    );
  }
  const notice = joinConditions(notices);
  const holdsAll = policy.by === undefined && holds.length > 0;
  return {
    ...(holds.length > 0 && { isHeld: true }),
    ...(holdsAll && { heldUntilMs: endOf(holds[0]!.waitMs, nowMs) }),
    ...(notice !== undefined && { notice }),
  };
}

/** Describes the job that has waited longest in the store. It leaves out the name from `rate.by`, which may be a secret. */
export function describePostponed(
  rate: RateLimiter | undefined,
  policy: LimitPolicy | undefined,
  nowMs: number,
): Pick<HandlerHealth, 'oldestPostponed'> {
  const job = rate?.oldestPostponed();
  if (job === undefined) return {};
  const { sinceMs, tenant, name } = job;
  const holdMs = policy?.accounts.holdMs(name) ?? 0;
  const hold = holdMs > 0 && { heldUntilMs: endOf(holdMs, nowMs) };
  return { oldestPostponed: { sinceMs, ...(tenant !== '' && { tenant }), ...hold } };
}

function subjectOf({ name, by }: LimitPolicy, waits: readonly ReportedWait[], nowMs: number): string {
  const until = `until ${new Date(endOf(longestOf(waits).waitMs, nowMs)).toISOString()}`;
  if (by === undefined) return `the limit ${name} ${until}`;
  return `the limit ${name} for ${waits.length} of its names, at most ${until}`;
}

/** The command that ends the longest wait. A name from `rate.by` may be an API key, so only a tenant is filled in. */
function adviceFor({ name, by }: LimitPolicy, waits: readonly ReportedWait[]): string {
  if (waits.length === 0) return '';
  const command =
    by === undefined
      ? shellCommand`trunkline queues hold --end ${name}`
      : shellCommand`trunkline queues hold --end ${name} ${longestOf(waits).name ?? 'NAME'}`;
  return ` (to end ${waits.length === 1 ? 'that' : 'the longest'}, run: ${command})`;
}

function longestOf(waits: readonly ReportedWait[]): ReportedWait {
  return waits.reduce((longest, wait) => (wait.waitMs > longest.waitMs ? wait : longest));
}

/** Whole seconds keep the jitter between the wall clock and the monotonic one out of the announcements. */
function endOf(waitMs: number, nowMs: number): number {
  return Math.round((nowMs + waitMs) / 1_000) * 1_000;
}
