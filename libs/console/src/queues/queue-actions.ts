import { type DeadLetter, bytes, queue } from '@trunkline/bus';
import { type InspectedJob, JobOperator, manualTick, sharedChannels } from '@trunkline/bus/engine';
import { asError } from '@trunkline/kernel';
import { nodeRandom } from '@trunkline/platform';
import type { ConsoleContext } from '../core/context.js';
import { HttpError } from '../core/route.js';
import type { DeadLetterActions } from '../dead-letters/actions.js';
import { LETTERS_SUFFIX } from '../inventory/dead-letter-counter.js';
import type { Inventory } from '../inventory/inventory.js';
import type { JobInspectors } from './job-inspectors.js';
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
  readonly inspectors: JobInspectors;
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

  async runSchedule(name: string): Promise<void> {
    const { bus, engine, clock } = this.context;
    if (!('title' in (await this.deps.queues.stats(name)))) throw new HttpError(409, `${name} is not a schedule.`);
    await engine.publish([manualTick(name, { id: nodeRandom.uuid(), source: bus.service, atMs: clock.nowMs() })]);
    this.deps.inventory.invalidate();
  }

  /** Responds with 404 for an unknown job, and with 409 if its state does not allow the action. */
  async changeJob(name: string, id: string, action: JobAction): Promise<void> {
    const { inventory, queues, inspectors } = this.deps;
    const { group } = await queues.requireTracked(name);
    const inspector = await inspectors.of(name);
    const operator = new JobOperator({ ...this.context, random: nodeRandom }, inspector);
    const isDone =
      action === 'retry' ? await this.#retry(operator, group, id, inspector.job(id)) : await operator[action](id);
    inventory.invalidate();
    if (isDone) return;
    const state = inspector.job(id)?.status.state;
    throw state === undefined ? unknownJob(name, id) : new HttpError(409, `The job is ${state}. ${RULES[action]}`);
  }

  /** Also discards the dead letter of this failure, because a later redrive would run it once more. */
  #retry(operator: JobOperator, group: string, id: string, job: InspectedJob | undefined): Promise<boolean> {
    const { inventory, deadLetters } = this.deps;
    return deadLetters.exclusively(group, async (box) => {
      const [range] = await inventory.currentRanges(group + LETTERS_SUFFIX);
      if (range !== undefined && job?.status.state === 'failed') await deadLetters.requireMarkable(group);
      if (!(await operator.retry(id))) return false;
      if (range === undefined) return true;
      const fromOffset = Math.max(range.start, range.end - LETTERS_SEARCHED);
      const where = (letter: DeadLetter): boolean => jobIdOf(letter) === id && positionOf(letter) === job?.position;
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
