import { type GroupLimitChanges, bytes, queue } from '@trunkline/bus';
import { sharedChannels } from '@trunkline/bus/engine';
import { manualTick } from '@trunkline/bus/internal';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import type { QueueDirectory } from './queue-directory.js';

interface ActionDependencies {
  readonly inventory: Inventory;
  readonly queues: QueueDirectory;
}

/** Changes queues and schedules. It registers no contract, so it cannot conflict with an app that shares the bus. */
export class QueueActions {
  constructor(
    private readonly context: ConsoleContext,
    private readonly deps: ActionDependencies,
  ) {}

  async setPaused(name: string, isPaused: boolean): Promise<void> {
    await this.deps.queues.stats(name);
    await this.#checkPrefix();
    const workers = this.context.bus.group(queue(name, bytes()));
    await (isPaused ? workers.pause() : workers.resume());
    this.deps.inventory.invalidate();
  }

  /** The bus validates the changes, and stores none if one is invalid. */
  async setLimits(name: string, changes: GroupLimitChanges): Promise<void> {
    const { queues, inventory } = this.deps;
    if ('title' in (await queues.stats(name))) throw new HttpError(409, `${name} is a schedule, not a queue.`);
    const limited =
      changes.rate && (await queues.facts(name)).handlers.find(({ limitName }) => limitName !== undefined);
    if (limited) {
      const advice = "Change that limit's numbers in the code, or leave the rate empty.";
      throw new HttpError(
        409,
        `The workers of ${name} use the limit ${limited.limitName}, so they would ignore a rate. ${advice}`,
      );
    }
    // The bus would open the queue with a contract that is not the real one.
    if (changes.tenantConcurrency || changes.tenantRate) await queues.stored(name);
    await this.#checkPrefix();
    await this.context.bus.group(queue(name, bytes())).setLimits(changes);
    inventory.invalidate();
  }

  async clearLimits(name: string): Promise<void> {
    await this.deps.queues.stats(name);
    await this.#checkPrefix();
    await this.context.bus.group(queue(name, bytes())).clearLimits();
    this.deps.inventory.invalidate();
  }

  async runSchedule(name: string): Promise<void> {
    const { bus, engine, clock } = this.context;
    if (!('title' in (await this.deps.queues.stats(name)))) throw new HttpError(409, `${name} is not a schedule.`);
    const tick = manualTick(name, { id: nodeRandom.uuid(), source: bus.service, atMs: clock.nowMs() });
    await engine.publish([(await this.deps.queues.backend(name)).routeTick(tick)]);
    this.deps.inventory.invalidate();
  }

  /** Workers do not see a pause that is written under another prefix than theirs. */
  async #checkPrefix(): Promise<void> {
    const { topics } = await this.deps.inventory.cluster();
    if (topics.has(sharedChannels(this.context.sharedTopicPrefix).pauses.channel)) return;
    const suffix = sharedChannels().pauses.channel;
    const others = [...topics.keys()].filter((name) => name.endsWith(suffix));
    if (others.length === 0) return;
    const prefixes = others.map((name) => `"${name.slice(0, -suffix.length)}"`).join(', ');
    throw new HttpError(
      409,
      `The workers use another shared topic prefix than the console. Start it with ${prefixes}.`,
    );
  }
}
