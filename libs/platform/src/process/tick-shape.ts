import { executionAsyncResource } from 'node:async_hooks';

const retained: object[] = [];

/**
 * Keeps `process.nextTick` fast by retaining one of the objects that it allocates.
 *
 * If none of them is alive during a full garbage collection, V8 discards their hidden class. The allocation site then
 * sees a second class and stays on its slow path, about four times as slow, for the life of the process. Every socket
 * flush uses `nextTick`, so that adds to the latency of each message.
 */
export function retainTickShape(): void {
  process.nextTick(() => {
    if (retained.length === 0) retained.push(executionAsyncResource());
  });
}
