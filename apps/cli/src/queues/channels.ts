import { channelFor } from '@trunkline/kernel';
import { serverOf } from '../core/inspection.js';
import type { Session } from '../core/session.js';

/** The channels of a queue. One with priorities has two. */
export async function channelsOf(session: Session, name: string): Promise<readonly string[]> {
  const high = channelFor(name, 'high');
  return (await channelExists(session, high)) ? [name, high] : [name];
}

export async function channelExists(session: Session, name: string): Promise<boolean> {
  return await (await serverOf(session)).capabilities.hasChannel(name);
}
