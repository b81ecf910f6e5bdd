import type { JobMachine, JobSettlement, MachineSettlement } from '@trunkline/job-store';
import type { JobJournal } from './job-journal.js';
import type { JobOperations } from './job-partition.js';
import { INLINE_BYTES_MAX, storeStack, storeValue } from './stored-values.js';

/** The operations of a machine that requests may use. */
export function jobOperations(
  machine: JobMachine,
  journal: Pick<JobJournal, 'appendRecord'>,
  isOffloading: () => boolean,
): JobOperations {
  return {
    get isUntouched(): boolean {
      return machine.isUntouched;
    },
    get unfinishedCount(): number {
      return machine.unfinishedCount;
    },
    get nextOffset(): number {
      return machine.nextOffset;
    },
    settle: (settlement, now) => machine.settle(withStoredValues(settlement, machine, journal), now),
    emit: (token, index, items) => {
      const { admission, keptCount } = machine.planOutput(
        token,
        index,
        items.map(({ length }) => ({ bytes: length })),
      );
      if (admission !== 'stored') return admission;
      // An item with a record of its own would keep its whole range in memory.
      const inlineBytesMax = isOffloading() ? Infinity : INLINE_BYTES_MAX;
      const repeated = items.length - keptCount;
      const stored = items.slice(repeated).map((item) => ({
        value: item.length > inlineBytesMax ? storeValue(journal, item) : item,
        bytes: item.length,
      }));
      return machine.emit(token, index + repeated, stored).admission;
    },
    hasAvailable: machine.hasAvailable.bind(machine),
    hasSuccessor: machine.hasSuccessor.bind(machine),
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
    counts: machine.counts.bind(machine),
    change: machine.change.bind(machine),
    setRetention: machine.setRetention.bind(machine),
    checkpoint: machine.checkpoint.bind(machine),
    admission: machine.admission.bind(machine),
    keyTimes: machine.keyTimes.bind(machine),
    purge: machine.purge.bind(machine),
    eraseJobs: machine.eraseJobs.bind(machine),
    clean: machine.clean.bind(machine),
    tenant: machine.tenant.bind(machine),
    listTenants: machine.listTenants.bind(machine),
    changeTenant: machine.changeTenant.bind(machine),
    setTenantDefaults: machine.setTenantDefaults.bind(machine),
    set: machine.set.bind(machine),
    listSets: machine.listSets.bind(machine),
    touch: machine.touch.bind(machine),
    cancelSet: machine.cancelSet.bind(machine),
    report: machine.report.bind(machine),
    watch: machine.watch.bind(machine),
    updates: machine.updates.bind(machine),
    watchUpdates: machine.watchUpdates.bind(machine),
  };
}

/** Values are exempt from the disk reserve, so none is appended unless the machine will keep it. */
function withStoredValues(
  settlement: JobSettlement,
  machine: JobMachine,
  journal: Pick<JobJournal, 'appendRecord'>,
): MachineSettlement {
  const { token } = settlement;
  if ((settlement.kind === 'fail' || settlement.kind === 'retry') && settlement.stack !== undefined) {
    return { ...settlement, stack: machine.acceptsOutcome(token) ? storeStack(journal, settlement.stack) : undefined };
  }
  if (settlement.kind !== 'complete' || settlement.result === undefined) return settlement;
  const result = machine.acceptsOutcome(token) ? storeValue(journal, settlement.result) : undefined;
  return { kind: 'complete', token, result };
}
