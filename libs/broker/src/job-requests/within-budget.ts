import { ApiError } from '@trunkline/kernel';
import type { CallResult, JobCall } from './job-call.js';
import type { QueueEndpoint } from './queue-endpoint.js';
import { resultBytes } from './sizes.js';

/** What a call holds of its budget until it knows the size of its result. */
const ESTIMATED_BYTES = 512 * 1024;

export function mustWait(call: JobCall): boolean {
  return call.session.budgets.lookups.isSpent || call.throttleMs > 0;
}

/** Runs `read` when the session may hold a further result, and returns that once it is committed. */
export async function withinBudget(
  call: JobCall,
  queue: QueueEndpoint,
  read: () => Promise<CallResult>,
  estimatedBytes: number = ESTIMATED_BYTES,
): Promise<CallResult> {
  const budget = call.session.budgets.lookups;
  if (mustWait(call)) await admitted(call, estimatedBytes);
  else call.hold(budget, estimatedBytes);
  if (call.isCancelled) throw new ApiError('REQUEST_TIMED_OUT', 'the call was cancelled');
  const result = await read();
  const bytes = resultBytes(result);
  call.charge('consumer_byte_rate', bytes);
  call.hold(budget, bytes);
  await call.committed(queue.jobs);
  return result;
}

/** Resolves once the call holds its estimate, or is cancelled. It continues in a time slice of its own. */
async function admitted(call: JobCall, estimatedBytes: number): Promise<void> {
  const { clock, scheduler } = call.components;
  const budget = call.session.budgets.lookups;
  await new Promise<void>((resolve) => {
    let timer: ReturnType<typeof clock.after> | undefined;
    const check = (): void => {
      timer?.cancel();
      budget.forget(check);
      const { throttleMs } = call;
      if (call.isCancelled) resolve();
      else if (throttleMs > 0) timer = clock.after(throttleMs, check);
      else if (budget.isSpent) budget.whenFree(check);
      else resolve(call.hold(budget, estimatedBytes));
    };
    call.onCancel = check;
    check();
  });
  await scheduler.run(() => {});
}
