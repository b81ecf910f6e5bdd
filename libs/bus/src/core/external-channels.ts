import type { BusEngine, ChannelSpec } from './engine.js';
import { TrunklineError } from './errors/error.js';

export class MissingExternalTopic extends TrunklineError {}

/** Rejects with `ENGINE_REFUSED` unless the owners of these channels have created them. */
export async function requireExternal({ capabilities }: BusEngine, specs: readonly ChannelSpec[]): Promise<void> {
  if (capabilities.createsExternalChannels) return;
  for (const { channel } of specs) {
    if (await capabilities.hasChannel(channel)) continue;
    const advice = 'its contract has external: true, so its owner must create it first';
    throw new MissingExternalTopic(
      'ENGINE_REFUSED',
      `topic ${channel} does not exist, or access to it is denied; ${advice}`,
    );
  }
}
