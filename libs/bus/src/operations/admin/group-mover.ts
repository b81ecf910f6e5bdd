import { backoffDelayMs, sleep, utf8, shownNumber } from '@trunkline/kernel';
import { MOVE_SUFFIX } from '../../pipeline/consume/group-pauses.js';
import { writeReplayMark } from '../../pipeline/consume/replay-marks.js';
import { channelsOf } from '../../core/channels.js';
import type { BusContext } from '../../core/context.js';
import { type Contract, checkedTimeout } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import { typeName } from '../../core/options/input-types.js';
import type { GroupMove, PositionTarget } from '../../core/port/positions.js';
import type { SendBatcher } from '../../pipeline/send/send-batcher.js';
import { deletedEventsSince } from './deleted-events.js';
import { moveCheckpoints } from './move-checkpoints.js';
import { replayWarnings } from './replay-warnings.js';

/** A time, the oldest retained event, or an offset for each partition that is to move. */
export type MoveTarget = Date | 'earliest' | readonly { readonly partition: number; readonly offset: number }[];

export interface MoveOptions {
  /** Also skips the events before the target that the group has not finished. Default: false. */
  readonly skipUnfinished?: boolean;
  /** How long to wait for the instances and their running handlers. Default: 30,000. */
  readonly timeoutMs?: number;
  /** Receives each warning about deleted events, open dead letters or an unknown group. Default: they are logged. */
  readonly onWarning?: (warning: string) => void;
}

interface MovedGroup {
  readonly name: string;
  readonly contract: Contract;
  isPaused(): Promise<boolean>;
}

const POLL_BACKOFF = { initialMs: 100, maxMs: 1_000 };
const LEAVE = utf8('leave');

/**
 * Moves a paused group. Its members leave on request, the engine changes the positions of the empty group, and the members
 * rejoin. No member applies the move itself, so no restart or rebalance can apply it again.
 */
export class GroupMover {
  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'shared' | 'logger'> & {
      readonly batcher: SendBatcher;
    },
    private readonly group: MovedGroup,
  ) {}

  async move(target: MoveTarget, options: MoveOptions): Promise<void> {
    const { engine, clock, logger } = this.deps;
    const { skipUnfinished = false, timeoutMs = 30_000, onWarning = (text: string) => logger.warn(text) } = options;
    const { name: group, contract } = this.group;
    if (contract.kind !== 'topic') throw this.#misuse('only the subscribers of a topic can be moved');
    if (typeof skipUnfinished !== 'boolean') throw this.#misuse('skipUnfinished must be a boolean');
    if (typeof onWarning !== 'function') throw this.#misuse('onWarning must be a function');
    const untilMs = clock.monotonicMs() + checkedTimeout(`move ${group}`, timeoutMs);
    await this.#requirePaused();
    const resolved = await this.#resolve(target);
    const unread = new Set<number>();
    const move: GroupMove = {
      group,
      targets: resolved,
      skipsUnfinished: skipUnfinished,
      onNoPosition: ({ partition }) => void unread.add(partition),
    };
    const attempt = async (): Promise<boolean> => {
      await writeReplayMark(this.deps, contract.name, group); // Members commit their positions as they leave.
      return await engine.capabilities.admin.moveGroup(move);
    };
    try {
      // The request is repeated for members that were busy, or have just started.
      for (let round = 1; !(await attempt()); round++) {
        if (clock.monotonicMs() >= untilMs) throw membersRemain(group, timeoutMs);
        await this.#request(LEAVE);
        await sleep(clock, backoffDelayMs(POLL_BACKOFF, round));
        await this.#requirePaused();
      }
    } finally {
      await this.#request(null).catch(() => {}); // The members then rejoin by themselves.
    }
    const unmoved = await moveCheckpoints(this.deps, group, [contract.name]);
    if (unmoved !== undefined) onWarning(unmoved);
    if (unread.size === resolved.length) onWarning(unknownGroup(group, contract.name, skipUnfinished));
    const offsets = Array.isArray(target) ? (target as readonly Omit<PositionTarget, 'channel'>[]) : resolved;
    const targets = offsets.map(({ partition, offset }) => ({ channel: contract.name, partition, offset }));
    for (const warning of await replayWarnings(this.deps, { group, targets })) onWarning(warning);
  }

  async #resolve(target: MoveTarget): Promise<PositionTarget[]> {
    const channel = this.group.contract.name;
    const sinceMs = typeName(target) === 'Date' ? (target as Date).getTime() : NaN;
    const offsets =
      Array.isArray(target) && target.length > 0 ? (target as (Partial<PositionTarget> | null)[]) : undefined;
    if (Number.isNaN(sinceMs) && target !== 'earliest' && offsets === undefined)
      throw this.#misuse("the target must be a valid Date, 'earliest' or a list of { partition, offset }");
    const ranges = await this.deps.engine.capabilities.admin.offsetRanges(channel, sinceMs > 0 ? { sinceMs } : {});
    if (ranges.length === 0) throw this.#misuse(`the topic ${channel} does not exist`);
    const [spec] = channelsOf(this.group.contract);
    const problem = Number.isNaN(sinceMs) ? undefined : await deletedEventsSince(this.deps.engine, spec!, sinceMs);
    if (problem !== undefined) throw this.#misuse(`${problem}; move to 'earliest' to replay those that remain`);
    if (offsets === undefined) return ranges.map(({ partition, start }) => ({ channel, partition, offset: start }));
    const remaining = new Map(ranges.map((range) => [range.partition, range]));
    return offsets.map((each) => {
      const { partition = NaN, offset = NaN } = each ?? {};
      const { start = 0, end = 0 } = remaining.get(partition) ?? {};
      if (!remaining.delete(partition)) throw this.#misuse(`partition ${partition} does not exist, or is listed twice`);
      if (!Number.isInteger(offset) || offset < 0 || offset > end)
        throw this.#misuse(
          `the offset of partition ${partition} must be an integer from 0 to ${end}, got ${shownNumber(offset)}`,
        );
      return { channel, partition, offset: Math.max(start, offset) };
    });
  }

  async #requirePaused(): Promise<void> {
    if (!(await this.group.isPaused()))
      throw this.#misuse('the group is not paused; pause it, move it, and then resume it');
  }

  async #request(value: Uint8Array | null): Promise<void> {
    const key = utf8(this.group.name + MOVE_SUFFIX);
    await this.deps.batcher.send({ channel: this.deps.shared.pauses.channel, key, value, headers: new Map() });
  }

  #misuse(problem: string): TrunklineError {
    return new TrunklineError('MISUSE', `${this.group.name} was not moved: ${problem}`);
  }
}

function unknownGroup(group: string, topic: string, isCreated: boolean): string {
  const effect = isCreated ? 'the move created one' : 'nothing was moved';
  return `${group}: the group had no position in ${topic}, so ${effect}; check its name, which is TOPIC.SERVICE by default`;
}

function membersRemain(group: string, timeoutMs: number): TrunklineError {
  return new TrunklineError(
    'TIMED_OUT',
    `${group} was not moved: an instance did not release its partitions within ${timeoutMs} ms. It cannot follow a move, ` +
      'like a plain Kafka consumer, or one of its handlers is still running. Stop it, or wait for the handler; the group stays paused',
  );
}
