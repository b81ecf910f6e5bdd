import { AWAITED_OFFSET } from '../job-headers.js';
import { JOB_LIMITS } from '../limits.js';
import { movedHandle, movedNotes, noteHandles } from '../offload/notes.js';
import type { MachineJob } from '../queries.js';
import type { OutputRange } from '../table/output-range.js';

/** Several seconds of results at a high rate, and a few megabytes. */
const OUTCOMES_MAX = 10_000;

/** A job with all its output. */
export interface JobImage {
  readonly job: MachineJob;
  readonly ranges: readonly OutputRange[];
}

interface Hold {
  readonly id: string;
  /** The job that its watchers have seen. */
  readonly offset: number;
  /** On the monotonic clock. */
  untilMs: number;
  /** That job or its replacement, once the table has forgotten it. */
  image: JobImage | undefined;
}

/** Keeps the end of a job readable for watchers that are between two calls, whatever the queue's retention. */
export class WatchHolds {
  readonly #byId = new Map<string, Hold[]>();
  /** In the order in which they expire. */
  readonly #all = new Set<Hold>();
  /** Their time starts with the next `advance`, because a wait may end without the machine knowing the time. */
  readonly #renewed = new Set<Hold>();
  /** A ring of the holds for awaited jobs. */
  readonly #outcomes: Hold[] = [];
  #nextOutcome = 0;

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  renew(id: string, offset: number, image?: JobImage): void {
    const holds = this.#byId.get(id) ?? [];
    let hold = holds.find((each) => each.offset === offset);
    if (hold === undefined) this.#byId.set(id, [...holds, (hold = { id, offset, untilMs: Infinity, image })]);
    this.#all.delete(hold);
    this.#all.add(hold);
    this.#renewed.add(hold);
    if (this.#all.size > JOB_LIMITS.watchHoldsMax) this.#delete(this.#all.values().next().value!);
  }

  /** The forgotten job for a watcher that has seen this offset. */
  imageOf(id: string, offset: number): JobImage | undefined {
    return this.#byId.get(id)?.find((hold) => hold.offset === offset)?.image;
  }

  /** The table is about to forget the finished job with this id. */
  keep(id: string, createImage: () => JobImage): void {
    let image: JobImage | undefined;
    for (const hold of this.#byId.get(id) ?? []) hold.image ??= image ??= createImage();
  }

  /** Replaces what a watcher with `AWAITED_OFFSET` gets once the id is unknown. */
  keepOutcome(id: string, job: MachineJob | undefined): void {
    const earlier = this.#byId.get(id)?.find(({ offset }) => offset === AWAITED_OFFSET);
    if (earlier !== undefined) this.#delete(earlier);
    if (job === undefined) return;
    const oldest = this.#outcomes[this.#nextOutcome];
    if (oldest !== undefined && this.#all.has(oldest)) this.#delete(oldest);
    this.renew(id, AWAITED_OFFSET, { job, ranges: [] });
    this.#outcomes[this.#nextOutcome] = this.#byId.get(id)!.at(-1)!;
    this.#nextOutcome = (this.#nextOutcome + 1) % OUTCOMES_MAX;
  }

  advance(monotonicMs: number): void {
    if (this.isEmpty) return;
    for (const hold of this.#renewed) hold.untilMs = monotonicMs + JOB_LIMITS.watchHoldMs;
    this.#renewed.clear();
    for (const hold of this.#all) {
      if (hold.untilMs > monotonicMs) return;
      this.#delete(hold);
    }
  }

  /** The host's handles of the results, notes and output that are kept. */
  handles(): number[] {
    const images = new Set(Array.from(this.#all, ({ image }) => image));
    return [...images]
      .filter((image) => image !== undefined)
      .flatMap(({ job, ranges }) => [
        job.result,
        ...noteHandles(job.offloaded),
        ...ranges.flatMap((range) => range.handles()),
      ])
      .filter((value) => typeof value === 'number');
  }

  relocate(moves: ReadonlyMap<number, number>): void {
    for (const hold of this.#all) {
      if (hold.image === undefined) continue;
      const { job, ranges } = hold.image;
      for (const range of ranges) range.relocate(moves);
      const notes = job.offloaded && { offloaded: movedNotes(job.offloaded, moves) };
      hold.image = { job: { ...job, ...notes, result: movedHandle(job.result, moves) }, ranges };
    }
  }

  #delete(hold: Hold): void {
    hold.image = undefined;
    this.#all.delete(hold);
    this.#renewed.delete(hold);
    const others = this.#byId.get(hold.id)!.filter((each) => each !== hold);
    if (others.length > 0) this.#byId.set(hold.id, others);
    else this.#byId.delete(hold.id);
  }
}
