import { sharedChannels } from '@trunkline/bus/engine';
import { moveCheckpoints } from '@trunkline/bus/internal';
import { nodeClock } from '@trunkline/platform';
import type { Session } from '../core/session.js';

/** Makes a change of a group's offsets outlast their expiry on Apache Kafka, or prints a warning. */
export async function keepOffsets(session: Session, group: string, topics: readonly string[]): Promise<void> {
  const shared = sharedChannels(session.options.sharedTopicPrefix);
  const warning = await moveCheckpoints({ engine: await session.engine(), clock: nodeClock, shared }, group, topics);
  if (warning !== undefined) session.print.note(`warning: ${warning}`);
}
