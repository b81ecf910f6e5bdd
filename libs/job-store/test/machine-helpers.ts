import { utf8 } from '@trunkline/kernel';
import { type JobClaim, type JobMachine, JobReplay, type NewJob } from '../src/index.js';

export const START_MS = 1_800_000_000_000;
export const at = (ms: number) => ({ wallMs: START_MS + ms, monotonicMs: ms });

type Given = Partial<Omit<NewJob, 'id' | 'key'>> & { id?: string; key?: string };

export function add(machine: JobMachine, { id, key, ...rest }: Given = {}) {
  const text = { id: id === undefined ? undefined : utf8(id), key: key === undefined ? null : utf8(key) };
  return machine.add({ offset: machine.nextOffset, bytes: 10, timestampMs: START_MS, ...text, ...rest }, at(0));
}

export function claim(machine: JobMachine, given: Partial<JobClaim> = {}, now = at(0)) {
  return machine.claim({ worker: 'w', number: 1, count: 100, bytes: 1e9, perKeyMax: 1, leaseMs: 1_000, ...given }, now);
}

export function replayed(entries: Iterable<Uint8Array>) {
  const replay = new JobReplay({ isJournaled: true });
  for (const entry of entries) replay.apply(entry);
  return replay.finish(at(0));
}
