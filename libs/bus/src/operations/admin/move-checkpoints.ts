import { baseOf, hasRole } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import { engineFor, engineOf } from '../../core/engine-roles.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { CheckpointStore, hasOffsets } from '../checks/checkpoint-store.js';
import { type PositionCheckpoint, positionKey } from '../checks/position-watch.js';

type Dependencies = Pick<BusContext, 'engine' | 'clock' | 'shared'>;
type Entry = readonly [key: string, checkpoint: PositionCheckpoint];

/**
 * Copies a group's positions in these channels to its checkpoints. Call it after a reset, because a stopped group would
 * otherwise resume at its former checkpoints once its positions have expired. The reset has happened by then, so a
 * failure resolves with a warning for the operator.
 */
export async function moveCheckpoints(
  deps: Dependencies,
  group: string,
  channels: readonly string[],
): Promise<string | undefined> {
  // The bus names each of its groups after a channel. The groups of other consumers have no checkpoints.
  const own = [...new Set(channels)].filter((channel) => group.startsWith(`${baseOf(channel, 'high')}.`));
  try {
    const entries = (await Promise.all(own.map((channel) => entriesOf(deps, group, channel)))).flat();
    if (entries.length > 0) await write(deps, entries);
    return undefined;
  } catch (reason) {
    return (
      `the offsets of ${group} were changed, but not its checkpoints (${errorMessage(reason)}); start the group before ` +
      `its offsets expire, or repeat this with Write on ${deps.shared.checkpoints.channel}`
    );
  }
}

async function entriesOf({ engine }: Dependencies, group: string, channel: string): Promise<Entry[]> {
  const positions = (await engineOf(engine, channel).capabilities.expiringPositions?.(group, channel)) ?? [];
  return positions.map(({ partition, ...checkpoint }) => [positionKey(group, channel, partition), checkpoint]);
}

/** A tool may lack the service's `sharedTopicPrefix`, so this also writes under any other prefix that knows the group. */
async function write(deps: Dependencies, entries: readonly Entry[]): Promise<void> {
  const { admin, isReadDenied, listChannels } = engineFor(deps.engine, 'topics').capabilities;
  const { checkpoints } = deps.shared;
  let isWritten = false;
  for (const { channel } of (await listChannels()).filter((each) => hasRole(each.channel, 'checkpoints'))) {
    const shared = { ...deps.shared, checkpoints: { ...checkpoints, channel } };
    const store = new CheckpointStore({ ...deps, shared }, { isValid: hasOffsets, isBestEffort: false });
    if (channel !== checkpoints.channel) {
      if ((await isReadDenied?.(channel)) === true) continue;
      if ((await Promise.all(entries.map(([key]) => store.read(key)))).flat().length === 0) continue;
    }
    await store.write(entries);
    isWritten = true;
  }
  // A listing omits a channel that ACLs hide, but this lookup then rejects.
  if (!isWritten) await admin.offsetRanges(checkpoints.channel);
}
