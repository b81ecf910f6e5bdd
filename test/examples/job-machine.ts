// The example in the README of libs/job-store.
import { JobMachine, type Now } from '@trunkline/job-store';

export function jobsExample(now: Now) {
  const machine = new JobMachine();
  machine.add({ offset: 0, bytes: 20, timestampMs: now.wallMs, key: null }, now);
  const leases = machine.claim({ worker: 'a', number: 1, count: 1, bytes: 1_000, perKeyMax: 1, leaseMs: 10_000 }, now);
  for (const { token } of leases) machine.settle({ kind: 'complete', token }, now);
}
