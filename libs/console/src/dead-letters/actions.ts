import type { DeadLetterBox, DiscardOptions, RedriveOptions } from '@trunkline/bus';
import { deadLetterChannels } from '@trunkline/bus/engine';
import type { ConsoleContext } from '../core/context.js';
import { missingRight } from '../core/denial.js';
import { HttpError } from '../core/route.js';
import type { Inventory } from '../inventory/inventory.js';
import type { DeadLetterSelection, DiscardResult, RedriveResult } from './api-types.js';
import { isSelected } from './matching.js';
import type { DeadLetterReader } from './reader.js';
import { RedriveResults } from './redrive-results.js';

/** Redrives and discards dead letters. Actions on one group run in turn, so that two of them cannot send one twice. */
export class DeadLetterActions {
  readonly #running = new Map<string, Promise<unknown>>();

  constructor(
    private readonly context: Pick<ConsoleContext, 'bus' | 'engine'>,
    private readonly inventory: Inventory,
    private readonly reader: DeadLetterReader,
  ) {}

  async redrive(
    selection: DeadLetterSelection,
    overrides: Pick<RedriveOptions, 'maxRedrives' | 'force'>,
    signal: AbortSignal,
  ): Promise<RedriveResult> {
    const results = new RedriveResults();
    const options: RedriveOptions = {
      ...(await this.#optionsOf(selection, signal)),
      ...overrides,
      where: (letter) => {
        const isWanted = isSelected(this.reader.searchable(letter), selection);
        if (isWanted) results.select(letter);
        return isWanted;
      },
      onResult: (result) => results.add(result),
    };
    await this.requireMarkable(selection.group);
    await this.exclusively(selection.group, (box) => box.redrive(options));
    return results.summary();
  }

  async discard(selection: DeadLetterSelection, signal: AbortSignal): Promise<DiscardResult> {
    const options = await this.#optionsOf(selection, signal);
    return { discarded: await this.exclusively(selection.group, (box) => box.discardAll(options)) };
  }

  /**
   * Rejects if the console may not mark the dead letters of a group. A message is sent before its dead letter is marked,
   * so without this right it would be sent again by every attempt.
   */
  async requireMarkable(group: string): Promise<void> {
    const { admin } = this.inventory;
    const { markers } = deadLetterChannels(group);
    await this.context.engine.ensure([markers]);
    const described = await admin?.topics.describe([markers.channel], { includeAuthorizedOperations: true });
    // The list always includes `describe`, unless the cluster does not report rights.
    const allowed = described?.get(markers.channel)?.value?.authorizedOperations ?? [];
    if (allowed.length > 0 && !allowed.includes('write')) {
      throw missingRight(`grant Write on the topic ${markers.channel}. Nothing was sent.`);
    }
  }

  /** Runs `action` after the earlier ones on this group. */
  async exclusively<T>(group: string, action: (box: DeadLetterBox) => Promise<T>): Promise<T> {
    const result = (this.#running.get(group) ?? Promise.resolve()).then(() =>
      action(this.context.bus.deadLetters(group)),
    );
    const settled = result.catch(() => {});
    this.#running.set(group, settled);
    try {
      return await result;
    } finally {
      if (this.#running.get(group) === settled) this.#running.delete(group);
      this.inventory.invalidate();
    }
  }

  async #optionsOf(selection: DeadLetterSelection, signal: AbortSignal): Promise<DiscardOptions> {
    const { group, fromOffset, untilOffset } = selection;
    const { letters } = this.reader.budget;
    if (untilOffset < fromOffset || untilOffset - fromOffset > letters) {
      throw new HttpError(400, `untilOffset must be from 0 to ${letters} offsets after fromOffset.`);
    }
    await this.reader.rangeOf(group); // The bus would create the channels of any group.
    return {
      fromOffset,
      untilOffset,
      signal,
      where: (letter) => isSelected(this.reader.searchable(letter), selection),
    };
  }
}
