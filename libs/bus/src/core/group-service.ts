import type { ChannelNames } from './channel-names.js';
import { channelName } from './contracts/contract.js';
import { wrongType } from './options/input-types.js';

/** The settings of a bus that name its groups. */
export interface GroupNaming {
  readonly groupService: string;
  readonly names: ChannelNames;
}

/** The service name in a handler's group, with the prefix of `channelNames`. Throws `MISUSE` if it is invalid. */
export function groupServiceOf(bus: GroupNaming, { groupService }: { readonly groupService?: string }): string {
  if (groupService === undefined) return bus.groupService;
  if (typeof groupService !== 'string') throw wrongType('groupService', 'a string', groupService);
  return bus.names.prefix + channelName(`groupService "${groupService}"`, groupService);
}
