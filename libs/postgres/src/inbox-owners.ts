import type { Message } from '@trunkline/bus';
import { subscriberService } from '@trunkline/bus/internal';

/** The entries of an owner are dated a century ahead, so that the cleanup keeps them. */
const OWNER_AHEAD_MS = 36_525 * 86_400_000;

/**
 * The two entries that record which service uses an inbox name for one topic and kind. They are inserted together, so
 * if only the second is new, the first was written by another service.
 */
export interface Ownership {
  readonly topic: string;
  readonly service: string;
  readonly topicId: string;
  readonly serviceId: string;
}

/** Jobs have no ownership, because all services that work on a queue share its jobs. */
export function ownershipsOf(messages: readonly Message[]): Ownership[] {
  const byId = new Map<string, Ownership>();
  for (const message of messages) {
    const service = subscriberService(message);
    if (service === undefined) continue;
    const topicId = `owner:${JSON.stringify([message.channel, message.kind ?? ''])}`;
    byId.set(topicId, { topic: message.channel, service, topicId, serviceId: topicId + service });
  }
  return [...byId.values()];
}

export function ownerEntries({ topicId, serviceId }: Ownership): { id: string; aheadMs: number }[] {
  return [topicId, serviceId].map((id) => ({ id, aheadMs: OWNER_AHEAD_MS }));
}

/** Another service uses the same inbox name for the same events, so each service would skip those of the other. */
export function nameInUse(handler: string, { topic, service }: Ownership, owner: string): Error {
  return new Error(
    `the name ${handler} is used for ${topic} by the service ${owner}, whose events ${service} would skip; ` +
      `give this handler another inbox name, or set groupService to ${owner} if that service was renamed`,
  );
}
