import type { MoveStage } from '@trunkline/bus/engine';
import type { RedisContext } from '../../context.js';
import { STAGES } from './scripts.js';

interface Batch {
  /** The position of each channel in the response. */
  readonly positions: Map<string, number>;
  readonly stages: Promise<readonly MoveStage[]>;
}

/** Reads the stages of channels. The calls of one tick share a script; in a cluster, only those for one channel can. */
export class StageReader {
  readonly #batches = new Map<string, Batch>();

  constructor(private readonly context: RedisContext) {}

  async stageOf(channel: string): Promise<MoveStage> {
    const { positions, stages } = this.#batchOf(this.context.reads.client.isCluster ? channel : '');
    if (!positions.has(channel)) positions.set(channel, positions.size);
    return (await stages)[positions.get(channel)!]!;
  }

  #batchOf(slot: string): Batch {
    return this.#batches.getOrInsertComputed(slot, () => {
      const positions = new Map<string, number>();
      return { positions, stages: this.#read(slot, positions) };
    });
  }

  async #read(slot: string, positions: Batch['positions']): Promise<readonly MoveStage[]> {
    await new Promise((resolve) => process.nextTick(resolve));
    this.#batches.delete(slot);
    const { keys, reads } = this.context;
    const names = [...positions.keys()].flatMap((channel) => [keys.config(channel), keys.hold(channel)]);
    return (await reads.run(STAGES, names, [])) as readonly MoveStage[];
  }
}
