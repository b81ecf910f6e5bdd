import { ApiError, epoch, fromUtf8, nodeId, utf8, type Disk, type Uuid } from '@trunkline/kernel';
import { readWhole, replaceFile } from '@trunkline/broker-log';
import type { HardState } from '@trunkline/broker-raft';

/** The file has the same name in Kafka. */
const NAME = 'quorum-state';
const VERSION = 1;
const NO_NODE = -1;

/** The format of Apache Kafka's file. The last two fields exist only in Trunkline, and are omitted when false. */
interface Written {
  readonly leaderId: number;
  readonly leaderEpoch: number;
  readonly votedId: number;
  readonly votedDirectoryId: string;
  readonly data_version: number;
  readonly needsRepair?: boolean;
  readonly mayHaveForgotten?: boolean;
}

/** Replaces the file atomically, so that a crash leaves the old or the new state. Durable when it resolves. */
export async function writeHardState(disk: Disk, dir: string, state: HardState): Promise<void> {
  const written: Written = {
    leaderId: state.leaderId ?? NO_NODE,
    leaderEpoch: state.epoch,
    votedId: state.votedFor?.id ?? NO_NODE,
    votedDirectoryId: state.votedFor?.directoryId ?? '',
    data_version: VERSION,
    ...(state.needsRepair && { needsRepair: true }),
    ...(state.mayHaveForgotten && { mayHaveForgotten: true }),
  };
  await replaceFile(disk, dir, NAME, utf8(JSON.stringify(written)));
}

/** Reads the state, or returns undefined if there is no file. Throws KAFKA_STORAGE_ERROR if the file is invalid. */
export async function readHardState(disk: Disk, dir: string): Promise<HardState | undefined> {
  if (!(await disk.list(dir)).includes(NAME)) return undefined;
  const path = `${dir}/${NAME}`;
  const text = fromUtf8(await readWhole(disk, path));
  const found = parse(text, path);
  return {
    epoch: epoch(found.leaderEpoch),
    leaderId: found.leaderId === NO_NODE ? undefined : nodeId(found.leaderId),
    votedFor:
      found.votedId === NO_NODE
        ? undefined
        : { id: nodeId(found.votedId), directoryId: found.votedDirectoryId as Uuid },
    needsRepair: found.needsRepair === true,
    mayHaveForgotten: found.mayHaveForgotten === true,
  };
}

function parse(text: string, path: string): Written {
  const damaged = (message: string): ApiError => {
    const advice =
      'A voter that has lost its vote record must not vote: remove the voter, and let it rejoin with an empty directory';
    return new ApiError('KAFKA_STORAGE_ERROR', `${path} is damaged: ${message}. ${advice}`);
  };
  let found: Partial<Written>;
  try {
    found = JSON.parse(text) as Partial<Written>;
  } catch {
    throw damaged('it is not valid JSON');
  }
  const { leaderId, leaderEpoch, votedId, votedDirectoryId, data_version: version } = found;
  if (version !== VERSION)
    throw damaged(`it has version ${String(version)}, but this broker supports version ${VERSION}`);
  for (const value of [leaderId, leaderEpoch, votedId])
    if (!Number.isInteger(value)) throw damaged('a number is missing');
  if (typeof votedDirectoryId !== 'string') throw damaged('votedDirectoryId is missing');
  return found as Written;
}
