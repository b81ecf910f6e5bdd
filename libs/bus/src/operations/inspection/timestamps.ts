import type { ChannelRange, Inspector } from '../../core/port/inspection.js';

/** The message at a position may be preceded by a few offsets without one, such as transaction markers. */
const LOOKAHEAD = 8;
/** Further positions are looked up by later calls. */
const READS_PER_CALL = 500;

/** Looks up when messages were written. It remembers the positions of the last call, so an idle queue costs no read. */
export class Timestamps {
  #known = new Map<string, number>();

  constructor(private readonly inspector: Inspector) {}

  /** Resolves with a function that gives the time of a range's first message. Each range needs its own partition. */
  async load(
    ranges: readonly ChannelRange[],
    signal: AbortSignal,
  ): Promise<(range: ChannelRange) => number | undefined> {
    const filled = ranges.filter(({ start, end }) => start < end);
    const wanted = new Set(filled.map(idOf));
    const known = new Map([...this.#known].filter(([id]) => wanted.has(id)));
    const missing = filled.filter((range) => !known.has(idOf(range))).slice(0, READS_PER_CALL);
    const firsts = new Map<string, number>();
    const heads = missing.map((range) => ({ ...range, end: Math.min(range.end, range.start + LOOKAHEAD) }));
    for await (const { channel, partition, timestampMs } of this.inspector.read(heads, signal)) {
      if (!firsts.has(`${channel}/${partition}`)) firsts.set(`${channel}/${partition}`, timestampMs);
    }
    for (const range of missing) {
      const timestampMs = firsts.get(`${range.channel}/${range.partition}`);
      if (timestampMs !== undefined) known.set(idOf(range), timestampMs);
    }
    this.#known = known;
    return (range) => (range.start < range.end ? known.get(idOf(range)) : undefined);
  }
}

export function earliest(times: readonly (number | undefined)[]): number | undefined {
  const known = times.filter((timeMs) => timeMs !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}

function idOf({ channel, partition, start }: ChannelRange): string {
  return `${channel}/${partition}/${start}`;
}
