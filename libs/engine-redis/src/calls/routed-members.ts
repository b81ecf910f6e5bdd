import type { SubscriptionOptions } from '@trunkline/bus/engine';
import type { RedisContext } from '../context.js';
import { listMembers } from '../group/member-list.js';
import type { RouterServers } from './router-servers.js';

/** Ends the id of a group member that also attaches to its call's router. */
export const ROUTED_MARK = '~routed';

export async function countUnroutedMembers(context: RedisContext, call: string, group: string): Promise<number> {
  const members = await listMembers(context, call, group);
  return members.filter((member) => !member.endsWith(ROUTED_MARK)).length;
}

/** A responder whose user may not use the router must get its requests through the channel, also from other users. */
export async function withRoutedIfPermitted(
  routers: RouterServers,
  options: SubscriptionOptions,
): Promise<SubscriptionOptions> {
  if (options.isRouted !== true) return options;
  const permissions = await Promise.all(options.channels.map((call) => routers.mayRoute(call)));
  return { ...options, isRouted: permissions.every(Boolean) };
}
