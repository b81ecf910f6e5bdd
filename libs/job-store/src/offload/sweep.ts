import { packDetails } from '../journal/format.js';
import { isOffloaded, offloadedCheckpoint } from '../table/checkpoints.js';
import type { JobTable } from '../table/job-table.js';
import type { Steps } from '../table/steps.js';
import { type StoreValue, offloadNotes } from './notes.js';

/** The work of a step and of its parts, each as the number of bytes that take as long to store. */
const COST = { step: 512 * 1_024, visit: 16, pack: 256, value: 1_024 } as const;

/** One pass over a table, which packs details and, with a `store`, offloads notes, output and checkpoints. */
export class Sweep {
  #cost = 0;

  constructor(
    private readonly table: JobTable,
    private readonly store: StoreValue | undefined,
  ) {}

  *steps(): Steps {
    yield* this.#details();
    if (this.store === undefined) return;
    yield* this.#outputs();
    yield* this.#checkpoints();
  }

  *#details(): Steps {
    const { table } = this;
    const { rows } = table;
    if (this.store === undefined) table.hasPackedText = true;
    const slots = this.store !== undefined && table.hasPackedText ? undefined : rows.details.unpackedSlots();
    for (let at = 0, end = slots?.length ?? rows.end; at < end; at++) {
      if (this.#endsStep()) yield;
      const slot = slots?.[at] ?? at;
      const details = rows.details.get(slot);
      if (details === undefined || details.lease !== undefined) continue;
      if (this.store !== undefined && offloadNotes(details, this.#store)) table.changes.changed(slot);
      table.charge(details);
      packDetails(table, slot);
      this.#cost += COST.pack;
    }
    if (slots === undefined) table.hasPackedText = false;
  }

  *#outputs(): Steps {
    const { outputs } = this.table;
    for (const offset of Array.from(outputs.offsets())) {
      for (const range of outputs.of(offset).slice()) {
        if (this.#endsStep()) yield;
        if (outputs.of(offset).length === 0) break;
        if (range.handle === undefined && !range.hasItemHandles)
          outputs.offload(offset, range, this.#store(range.packed));
      }
    }
  }

  *#checkpoints(): Steps {
    const { checkpoints } = this.table;
    for (const offset of Array.from(checkpoints.entries.keys())) {
      if (this.#endsStep()) yield;
      const json = checkpoints.get(offset);
      if (typeof json === 'object' && !isOffloaded(json))
        checkpoints.set(offset, offloadedCheckpoint(json, this.#store(json)));
    }
  }

  readonly #store: StoreValue = (value) => {
    this.#cost += COST.value + value.length;
    return this.store!(value);
  };

  #endsStep(): boolean {
    this.#cost += COST.visit;
    if (this.#cost < COST.step) return false;
    this.#cost = 0;
    return true;
  }
}
