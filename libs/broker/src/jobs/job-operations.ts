import type { JobMachine } from '@trunkline/jobs';
import type { JobJournal } from './job-journal.js';
import type { JobOperations } from './job-partition.js';
import { INLINE_BYTES_MAX, storeStack, storeValue } from './stored-values.js';

/** The operations of a machine that requests may use. */
export function jobOperations(
  machine: JobMachine,
  journal: Pick<JobJournal, 'appendRecord'>,
  isFull: () => boolean,
): JobOperations {
  return {
    get isUntouched(): boolean {
      return machine.isUntouched;
    },
    get nextOffset(): number {
      return machine.nextOffset;
    },
    // Values are exempt from the disk reserve, so none is appended unless the machine will keep it.
    settle: (settlement, now) => {
      if ((settlement.kind === 'fail' || settlement.kind === 'retry') && settlement.stack !== undefined) {
        const stack = machine.acceptsOutcome(settlement.token) ? storeStack(journal, settlement.stack) : undefined;
        return machine.settle({ ...settlement, stack }, now);
      }
      if (settlement.kind !== 'complete' || settlement.result === undefined) return machine.settle(settlement, now);
      const isLost = !machine.acceptsOutcome(settlement.token);
      return machine.settle(
        { ...settlement, result: isLost ? undefined : storeValue(journal, settlement.result) },
        now,
      );
    },
    emit: (token, index, items) => {
      const { admission, keptCount } = machine.planOutput(
        token,
        index,
        items.map(({ length }) => ({ bytes: length })),
      );
      if (admission !== 'stored') return admission;
      // A full store must not stop running jobs, so their output goes to the log instead.
      const inlineBytesMax = isFull() ? 0 : INLINE_BYTES_MAX;
      const repeated = items.length - keptCount;
      const stored = items
        .slice(repeated)
        .map((item) => ({ value: storeValue(journal, item, inlineBytesMax), bytes: item.length }));
      return machine.emit(token, index + repeated, stored).admission;
    },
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
    counts: machine.counts.bind(machine),
    change: machine.change.bind(machine),
    setRetention: machine.setRetention.bind(machine),
    checkpoint: machine.checkpoint.bind(machine),
    admission: machine.admission.bind(machine),
    keyTimes: machine.keyTimes.bind(machine),
    purge: machine.purge.bind(machine),
    clean: machine.clean.bind(machine),
    tenant: machine.tenant.bind(machine),
    listTenants: machine.listTenants.bind(machine),
    changeTenant: machine.changeTenant.bind(machine),
    setTenantDefaults: machine.setTenantDefaults.bind(machine),
    set: machine.set.bind(machine),
    listSets: machine.listSets.bind(machine),
    cancelSet: machine.cancelSet.bind(machine),
    report: machine.report.bind(machine),
    watch: machine.watch.bind(machine),
    updates: machine.updates.bind(machine),
    watchUpdates: machine.watchUpdates.bind(machine),
  };
}
