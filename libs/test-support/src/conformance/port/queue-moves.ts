import { describe, expect, it } from '@jest/globals';
import type { BusEngine } from '@trunkline/bus';
import type { Deliver, MoveStage, QueueMoves, Subscription } from '@trunkline/bus/engine';
import { until } from '../../until.js';
import { Gate, type Kit, WAIT_MS, atLeast, message, subscribe, textOf, valueOf } from '../kit.js';
import { NO_JOBS, TestQueue, valuesOf } from './test-queue.js';

const HOLD_MS = 30_000;
const PARTITIONS = [0, 1, 2];

/** A queue of the log-based store. */
class PlainQueue {
  private constructor(
    readonly engine: BusEngine,
    readonly channel: string,
    readonly moves: QueueMoves,
  ) {}

  static async open(kit: Kit, channel = kit.name('plain')): Promise<PlainQueue> {
    const engine = await kit.engine();
    await engine.ensure([{ channel, partitions: PARTITIONS.length, isWork: true }]);
    return new PlainQueue(engine, channel, engine.capabilities.jobs!.moves);
  }

  get group(): string {
    return `${this.channel}.workers`;
  }

  stage(): Promise<MoveStage> {
    return this.moves.stageOf(this.channel);
  }

  /** Sends one message to each partition. */
  send(name: string): Promise<void> {
    return this.engine.publish(
      PARTITIONS.map((partition) => message(this.channel, `${name} ${partition}`, { partition })),
    );
  }

  work(deliver: Deliver): Promise<Subscription> {
    return subscribe(this.engine, this.channel, this.group, deliver);
  }

  async holdAndTake(): Promise<boolean> {
    return (await this.moves.hold(this.channel, 'a', HOLD_MS)) && (await this.moves.take(this.channel, 'a'));
  }

  /** The server may learn a moment later that the last worker has left. */
  async take(): Promise<void> {
    await until('the queue to be taken', () => this.holdAndTake(), WAIT_MS);
  }
}

/** The port `QueueMoves`. */
export function describeQueueMoves(kit: Kit): void {
  describe('moving a queue', () => {
    it('is rejected for a compacted channel', async () => {
      const channel = kit.name('prices');
      await (await kit.engine()).ensure([{ channel, partitions: PARTITIONS.length, compact: true }]);
      const table = await PlainQueue.open(kit, channel);
      await expect(table.holdAndTake()).rejects.toThrow('is compacted, so it cannot become a queue');
      expect(await table.moves.take(channel, 'a')).toBe(false);
      expect(await table.stage()).toBe('log');
    });

    describeHolds(kit);
    describeTaking(kit);
    describeFollowing(kit);
  });
}

function describeHolds(kit: Kit): void {
  it('reports the stages of many channels in one tick', async () => {
    const [plain, stored] = [await PlainQueue.open(kit), await TestQueue.open(kit)];
    const { moves } = plain;
    const channels = [plain.channel, kit.name('missing'), stored.channel];
    expect(await Promise.all(channels.map((channel) => moves.stageOf(channel)))).toEqual(['log', 'log', 'stored']);
    expect(moves.takesQueues).toBe(true);
    expect(await moves.hold(stored.channel, 'a', HOLD_MS)).toBe(false);
    await moves.finish(plain.channel);
    expect(await plain.stage()).toBe('log');
  });

  it('gives the hold to one holder, until it releases it', async () => {
    const first = await PlainQueue.open(kit);
    const { channel } = first;
    const second = await PlainQueue.open(kit, channel);
    expect(await first.moves.take(channel, 'a')).toBe(false);
    expect(await first.moves.hold(channel, 'a', HOLD_MS)).toBe(true);
    await second.moves.release(channel, 'b');
    await second.moves.finish(channel);
    expect({
      stage: await second.stage(),
      isHeldByOther: await second.moves.hold(channel, 'b', HOLD_MS),
      isTakenByOther: await second.moves.take(channel, 'b'),
      isExtended: await first.moves.hold(channel, 'a', HOLD_MS),
    }).toEqual({ stage: 'held', isHeldByOther: false, isTakenByOther: false, isExtended: true });
    await first.moves.release(channel, 'a');
    expect(await second.stage()).toBe('log');
    expect(await second.moves.hold(channel, 'b', HOLD_MS)).toBe(true);
  });

  it('ends a hold that is not extended', async () => {
    const queue = await PlainQueue.open(kit);
    expect(await queue.moves.hold(queue.channel, 'a', 100)).toBe(true);
    await until('the end of the hold', async () => (await queue.stage()) === 'log', WAIT_MS);
    expect(await queue.moves.take(queue.channel, 'a')).toBe(false);
  });
}

function describeTaking(kit: Kit): void {
  it('takes a queue once its workers have drained it and left', async () => {
    const plain = await PlainQueue.open(kit);
    await plain.send('old');
    const [gate, seen] = [new Gate(), [] as unknown[]];
    const worker = await plain.work(async (delivery) => {
      seen.push(valueOf(delivery));
      await gate.passed;
    });
    await atLeast(1, seen);
    expect(await plain.holdAndTake()).toBe(false);
    gate.open();
    const { lag } = plain.engine.capabilities;
    await until('no lag', async () => (await lag(plain.channel, plain.group)) === 0, WAIT_MS);
    expect(await plain.holdAndTake()).toBe(false); // The worker is still a member.
    await worker.close(WAIT_MS);
    await plain.send('late');
    expect({ isTaken: await plain.holdAndTake(), stage: await plain.stage() }).toEqual({
      isTaken: false,
      stage: 'held',
    });
    const next = await plain.work(async (delivery) => void seen.push(valueOf(delivery)));
    await atLeast(2 * PARTITIONS.length, seen);
    await next.close(WAIT_MS);
    await plain.take();
    await plain.send('new');
    await kit.restart();
    const queue = await TestQueue.open(kit, plain.channel);
    expect((await queue.port.stats()).counts).toEqual({ ...NO_JOBS, waiting: PARTITIONS.length });
    const stored = await queue.join();
    const jobs = [await stored.claimOne(), await stored.claimOne(), await stored.claimOne()];
    expect(new Set(valuesOf(jobs))).toEqual(new Set(['new 0', 'new 1', 'new 2']));
  });

  it('stays importing over a restart, until any process finishes the move', async () => {
    const before = await PlainQueue.open(kit);
    const { channel } = before;
    await before.take();
    await before.moves.release(channel, 'a');
    expect(await before.stage()).toBe('importing');
    expect(await before.engine.capabilities.jobs!.find(channel)).toBeDefined();
    await kit.restart();
    const other = await PlainQueue.open(kit, channel);
    expect({ stage: await other.stage(), isHeld: await other.moves.hold(channel, 'b', HOLD_MS) }).toEqual({
      stage: 'importing',
      isHeld: false,
    });
    const queue = await TestQueue.open(kit, channel);
    await queue.send('a', { id: 'a' });
    expect(await queue.port.lookup('a')).toMatchObject({ state: 'waiting' });
    await other.moves.finish(channel);
    await other.moves.finish(channel);
    expect(await other.stage()).toBe('stored');
    await kit.restart();
    expect(await (await PlainQueue.open(kit, channel)).stage()).toBe('stored');
  });
}

function describeFollowing(kit: Kit): void {
  it('with `jobStore: false`, uses the queues of the store but creates none', async () => {
    const jobs = (await kit.engine(kit.world.engineWithoutJobStore!())).capabilities.jobs!;
    const [stored, channel] = [await TestQueue.open(kit), kit.name('new')];
    await stored.send('a', { id: 'a' });
    expect(jobs.moves?.takesQueues).toBe(false);
    expect(await jobs.open({ channel, isWork: true })).toBeUndefined();
    expect(await jobs.moves.stageOf(channel)).toBe('log');
    const queue = await jobs.open({ channel: stored.channel, isWork: true });
    expect(await queue?.lookup('a')).toMatchObject({ state: 'waiting' });
  });

  if (!kit.tested.features.nativeDelay) return;
  it('hands over the messages that the engine delays, in the order of their times', async () => {
    const plain = await PlainQueue.open(kit);
    const { channel, moves } = plain;
    const dueAtMs = Date.now() + 60_000;
    const delayed = (index: number): ReturnType<typeof message> =>
      message(channel, `k:${index}`, { keyText: 'k', notBeforeMs: dueAtMs + index });
    await plain.engine.publish([2, 0, 1].map(delayed));
    await plain.take();
    const read = async (): Promise<unknown[]> => {
      const { messages } = await moves.delayed!(channel, 2);
      return messages.map(({ key, value, notBeforeMs }) => [textOf(key), textOf(value), notBeforeMs! - dueAtMs]);
    };
    expect(await read()).toEqual([
      ['k', 'k:0', 0],
      ['k', 'k:1', 1],
    ]);
    await (await moves.delayed!(channel, 2)).remove();
    expect(await read()).toEqual([['k', 'k:2', 2]]);
  });
}
