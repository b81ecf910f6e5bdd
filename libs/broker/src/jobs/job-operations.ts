import type { JobMachine } from '@trunkline/jobs';
import type { JobJournal } from './job-journal.js';
import type { JobOperations } from './job-partition.js';
import { encodeResult } from './queue-records.js';

/** A larger result is a record of its own, so that it stays out of memory and out of snapshots. */
const INLINE_RESULT_BYTES_MAX = 256;

/** The operations of a machine that requests may use. */
export function jobOperations(machine: JobMachine, journal: Pick<JobJournal, 'appendRecord'>): JobOperations {
  const store = (result: Uint8Array): Uint8Array | number =>
    result.length > INLINE_RESULT_BYTES_MAX ? journal.appendRecord(encodeResult(result)) : new Uint8Array(result);
  return {
    get isUntouched(): boolean {
      return machine.isUntouched;
    },
    settle: (settlement, now) =>
      settlement.kind === 'complete' && settlement.result !== undefined
        ? machine.settle({ ...settlement, result: store(settlement.result) }, now)
        : machine.settle(settlement, now),
    hasAvailable: machine.hasAvailable.bind(machine),
    claim: machine.claim.bind(machine),
    renew: machine.renew.bind(machine),
    undoClaim: machine.undoClaim.bind(machine),
    expireLeases: machine.expireLeases.bind(machine),
    progress: machine.progress.bind(machine),
    mark: machine.mark.bind(machine),
    adopt: machine.adopt.bind(machine),
    lookup: machine.lookup.bind(machine),
    at: machine.at.bind(machine),
    list: machine.list.bind(machine),
    stats: machine.stats.bind(machine),
    change: machine.change.bind(machine),
    setRetention: machine.setRetention.bind(machine),
  };
}
