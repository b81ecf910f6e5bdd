import { type DeadLetter, bytes, queue } from '@trunkline/bus';
import { manualTick, sharedChannels } from '@trunkline/bus/engine';
import { asError } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import type { DeadLetterActions } from '../dead-letters/actions.js';
import { LETTERS_SUFFIX } from '../inventory/dead-letter-counter.js';
import type { Inventory } from '../inventory/inventory.js';
import type { QueueBackend } from './queue-backend.js';
import type { QueueDirectory } from './queue-directory.js';
import { jobIdOf } from './queue-messages.js';

/** How many of the newest dead letters a retry searches for its job. */
const LETTERS_SEARCHED = 50_000;

const RULES = {
  cancel: 'Only an unfinished job can be cancelled.',
  retry: 'Only a failed job can be retried.',
  runNow: 'Only a delayed job can be run early.',
};

export type JobAction = keyof typeof RULES;

interface ActionDependencies {
  readonly inventory: Inventory;
  readonly queues: QueueDirectory;
  readonly deadLetters: DeadLetterActions;
}

/** Changes queues, schedules and jobs. It registers no contract, so it cannot conflict with an app that shares the bus. */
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

  /** Responds with 404 for an unknown job, and with 409 if its state does not allow the action. */
  async changeJob(name: string, id: string, action: JobAction): Promise<void> {
    const { inventory, queues } = this.deps;
    const backend = await queues.trackedBackend(name);
    const isDone = await (action === 'retry'
      ? this.#retry(backend, `${name}.workers`, id)
      : backend.change(id, action));
    inventory.invalidate();
    if (isDone) return;
    const state = (await backend.job(id))?.job.state;
    throw state === undefined ? unknownJob(name, id) : new HttpError(409, `The job is ${state}. ${RULES[action]}`);
  }

  /** Also discards the dead letter of this failure, because a later redrive would run it once more. */
  #retry(backend: QueueBackend, group: string, id: string): Promise<boolean> {
    const { inventory, deadLetters } = this.deps;
    return deadLetters.exclusively(group, async (box) => {
      const found = await backend.job(id);
      const [range] = await inventory.currentRanges(group + LETTERS_SUFFIX);
      if (range !== undefined && found?.job.state === 'failed') await deadLetters.requireMarkable(group);
      if (!(await backend.change(id, 'retry'))) return false;
      if (range === undefined) return true;
      const fromOffset = Math.max(range.start, range.end - LETTERS_SEARCHED);
      const where = (letter: DeadLetter): boolean => jobIdOf(letter) === id && positionOf(letter) === found?.position;
      await box.discardAll({ fromOffset, untilOffset: range.end, where }).catch((cause: unknown) => {
        const outcome = 'The job was retried, but its dead letter is still open and should be discarded';
        throw new HttpError(502, `${outcome}: ${asError(cause).message}`, { cause });
      });
      return true;
    });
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

export function unknownJob(queueName: string, id: string): HttpError {
  return new HttpError(
    404,
    `${queueName} has no job ${id}. It was never enqueued, or it finished and is no longer kept.`,
  );
}

function positionOf({ origin }: DeadLetter): string {
  return `${origin.channel}/${origin.partition}/${origin.offset}`;
}
