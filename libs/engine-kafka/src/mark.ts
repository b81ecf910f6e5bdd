/** What stands beside a committed offset: who reads on from there, and what may be under way. */
export interface Mark {
  /** The process that reads the partition. Missing: whoever did let go of it in order. */
  readonly holder?: string;
  /** Offsets of messages that have begun, as far as they were written down. */
  readonly begun: readonly number[];
  /** With how many processes a message was under way when they ended without a word; by offset. */
  readonly deaths: ReadonlyMap<number, number>;
}

/** Characters that brokers take (offset.metadata.max.bytes). */
export const METADATA_MAX = 4_096;
/** This many offsets of either kind are below 2,500 characters. */
export const MARKED_MAX = 64;
export const NAME = 'trunkline';
const MARK = /^trunkline(?: holder=(?<holder>[\w-]{1,64}))?(?: begun=(?<begun>[\d,]+))?(?: deaths=(?<deaths>[\d:,]+))?/;
const PROGRESS = /(?: at=(?<at>\d{1,16})(?: done=(?<done>[\w-]+))?(?: again=(?<again>[\w-]+))?\.)?$/;
const TEXT = new RegExp(MARK.source + PROGRESS.source);

/** The words of a commit's metadata by name; none when it is not ours, or is damaged. */
export function partsOf(metadata: string): Readonly<Partial<Record<string, string>>> {
  return TEXT.exec(metadata)?.groups ?? {};
}

/** As the metadata of a commit. Empty when there is nothing to say; what is more than `MARKED_MAX` is left out. */
export function textOf({ holder, begun, deaths }: Mark): string {
  const words: string[] = [];
  if (holder !== undefined) words.push(`holder=${holder}`);
  if (begun.length > 0) words.push(`begun=${begun.slice(0, MARKED_MAX).join(',')}`);
  const counted = [...deaths].slice(0, MARKED_MAX).map(([offset, count]) => `${offset}:${count}`);
  if (counted.length > 0) words.push(`deaths=${counted.join(',')}`);
  return words.length === 0 ? '' : `${NAME} ${words.join(' ')}`;
}

/** Metadata that is not ours, or is damaged, says nothing. */
export function markOf(metadata: string): Mark {
  const { holder, begun = '', deaths = '' } = partsOf(metadata);
  const counted = new Map<number, number>();
  for (const pair of deaths.split(',')) {
    const [offset, count] = pair.split(':').map(Number);
    if (isCount(offset) && isCount(count)) counted.set(offset, count);
  }
  return {
    ...(holder !== undefined && { holder }),
    begun: begun === '' ? [] : begun.split(',').map(Number).filter(isCount),
    deaths: counted,
  };
}

/**
 * What follows for `self`, who reads on. `isOrderly`: nobody ended without a word. A process that finds its own mark lives:
 * it was only thrown out of the group for a while. That counts as a crash only if its own event loop was blocked.
 */
export function takenOver(
  mark: Mark,
  self: string,
  wasBlocked = false,
): { readonly isOrderly: boolean; readonly deaths: Map<number, number> } {
  const deaths = new Map(mark.deaths);
  const isOrderly = mark.holder === undefined || (mark.holder === self && !wasBlocked);
  if (!isOrderly) for (const offset of mark.begun) deaths.set(offset, (deaths.get(offset) ?? 0) + 1);
  return { isOrderly, deaths };
}

function isCount(value: number | undefined): value is number {
  return Number.isSafeInteger(value);
}
