import type { Contract } from '../../core/contracts/contract.js';
import type { UseSources } from './uses.js';

/**
 * The queues and schedules that an engine with a job store puts there, as far as this bus can tell without a connection.
 * A worker of another service may still need partitions.
 */
export function storedQueues({ consumers, declarations, channels, schedules }: UseSources): Set<string> {
  const needsLog = new Set(consumers.filter(({ mode }) => !('leases' in mode)).map(({ channel }) => channel));
  const contracts = [
    ...consumers.flatMap(({ channel }) => channels.contractOf(channel) ?? []),
    ...declarations.sends,
    ...declarations.reads,
    ...declarations.finalJobs,
    ...declarations.manages.values(),
  ];
  const isStored = (contract: Contract): boolean =>
    contract.kind === 'queue' && contract.sharing !== 'partitions' && !needsLog.has(contract.name);
  return new Set([...contracts.filter(isStored).map(({ name }) => name), ...schedules]);
}

/** Only the handlers and declarations of one queue or schedule, on the log-based store. */
export function onLogStore(sources: UseSources, name: string): UseSources {
  const { sends, reads, manages, finalJobs } = sources.declarations;
  const isOwn = (contract: Contract): boolean => contract.name === name;
  return {
    ...sources,
    isStored: () => false,
    consumers: sources.consumers.filter(({ channel }) => channel === name),
    declarations: {
      sends: sends.filter(isOwn),
      reads: reads.filter(isOwn),
      finalJobs: finalJobs.filter(isOwn),
      manages: new Map([...manages].filter(([, contract]) => isOwn(contract))),
      limits: new Set(),
    },
  };
}
