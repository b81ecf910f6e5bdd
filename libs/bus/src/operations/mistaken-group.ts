import { queueOfWorkers, workersGroup } from '@trunkline/kernel';
import type { Channels } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { deadLetterSpec } from '../core/dead-letter-channels.js';

export interface GroupLookup extends Pick<BusContext, 'engine' | 'logger'> {
  readonly channels: Pick<Channels, 'contractOf'>;
}

// A group may have the same name as a queue or topic, so these functions only warn, after nothing was found.

/** Warns if `name` is a queue or topic that this process uses. */
export function warnOfContractName({ channels, logger }: GroupLookup, name: string): void {
  const kind = channels.contractOf(name)?.kind;
  if (kind === 'queue') logger.warn(advice(name, kind, workersGroup(name)));
  if (kind === 'topic') logger.warn(advice(name, kind, `${name}.<service>`));
}

/** Warns if `name` is a queue that only the server knows, as in a script without contracts. */
export async function warnOfStoredQueue({ channels, engine, logger }: GroupLookup, name: string): Promise<void> {
  if (queueOfWorkers(name) !== undefined || channels.contractOf(name) !== undefined) return;
  const group = workersGroup(name);
  // The caller may lack the permission for this lookup.
  const ranges = await engine.capabilities.admin.offsetRanges(deadLetterSpec(group).channel).catch(() => []);
  if (ranges.length > 0) logger.warn(advice(name, 'queue', group));
}

function advice(name: string, kind: string, group: string): string {
  return `deadLetters("${name}") found nothing: ${name} is a ${kind}, so pass the name of its group, "${group}"`;
}
