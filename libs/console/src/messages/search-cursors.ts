import { randomUUID } from 'node:crypto';
import type { ChannelRange } from '@trunkline/bus/engine';
import { HttpError } from '../core/route.js';
import type { UnreadChannel } from '../scan/api-types.js';
import type { ScanPlan } from '../scan/channels.js';

const MAX_SEARCHES = 64;

interface SavedSearch extends ScanPlan {
  /** Each change of a range's end, in order. A cursor names a number of them. */
  readonly moves: (readonly [index: number, end: number])[];
}

/**
 * The positions of recent searches, which are too many for a URL. Every event has its own cursor, so a search that was
 * cancelled continues after the last event that its client received, whatever the server had sent by then.
 */
export class SearchCursors {
  readonly #searches = new Map<string, SavedSearch>();

  /** Returns a function that saves the remaining ranges of this search and returns their cursor. */
  open(ranges: readonly ChannelRange[], unread: readonly UnreadChannel[]): (now: readonly ChannelRange[]) => string {
    const id = randomUUID();
    const search: SavedSearch = { ranges, unread, moves: [] };
    let previous = ranges;
    return (now) => {
      for (const [index, { end }] of now.entries()) if (end !== previous[index]?.end) search.moves.push([index, end]);
      previous = now;
      this.#searches.delete(id);
      this.#searches.set(id, search);
      if (this.#searches.size > MAX_SEARCHES) this.#searches.delete(this.#searches.keys().next().value!);
      return `${id}.${search.moves.length}`;
    };
  }

  /** What remains to be read at a cursor. Responds with 410 if it is unknown. */
  restore(cursor: string): ScanPlan {
    const [, id = '', count] = /^(.+)\.(\d+)$/.exec(cursor) ?? [];
    const search = this.#searches.get(id);
    if (search === undefined) throw new HttpError(410, 'This search can no longer be continued. Start it again.');
    const ends = new Map(search.moves.slice(0, Number(count)));
    const ranges = search.ranges.map((range, index) => ({ ...range, end: ends.get(index) ?? range.end }));
    return { ranges: ranges.filter(({ start, end }) => start < end), unread: search.unread };
  }
}
