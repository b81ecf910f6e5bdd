import { countResolved, deadLetterLogs, offsetsUnknown } from '@trunkline/bus/internal';
import { KafkaError } from '@trunkline/kafka-client';
import { channelFor, hasRole, parseChannel } from '@trunkline/kernel';
import { inspect } from '../core/inspection.js';
import type { Session } from '../core/session.js';
import type { DeadLetterCount } from './format.js';

interface DeadLetterCounts {
  readonly counts: readonly DeadLetterCount[];
  /** By group: why its dead letters could not be counted. */
  readonly errors: ReadonlyMap<string, string>;
}

/** Counts the dead letters of every group that has any, or only those of `groups`. */
export async function countDeadLetters(session: Session, groups?: readonly string[]): Promise<DeadLetterCounts> {
  const channels = (name: string): boolean =>
    hasRole(name, 'dead', 'redriven') && (groups?.includes(parseChannel(name).base) ?? true);
  const { state, inspector } = await inspect(session, { channels, groups: [] });
  const { logs, unknown } = deadLetterLogs(state);
  const counts: DeadLetterCount[] = [];
  for (const each of logs) {
    const redriven = await countResolved(inspector, each, session.signal).catch((reason: unknown) => {
      if (!(reason instanceof KafkaError)) throw reason;
      const markers = channelFor(each.group, 'redriven');
      session.print.note(`cannot read ${markers}, so closed dead letters count as open: ${reason.message}`);
      return 0;
    });
    counts.push({ group: each.group, letters: each.letters.end - each.letters.start, redriven });
  }
  return {
    counts,
    errors: new Map(unknown.map((group) => [group, offsetsUnknown(`the dead-letter log of ${group}`).message])),
  };
}
