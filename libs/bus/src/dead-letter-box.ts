import { fromUtf8, utf8 } from '@trunkline/kernel';
import type { Delivery, OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { HEADER, headerNumber } from './headers.js';
import { headerText } from './message.js';
import type { DeadLetter, RedriveOptions, RedriveReport } from './options.js';
import type { BusParts } from './parts.js';
import { readHistory } from './reading.js';

/** A letter that came back so often stays where it is. */
const REDRIVES_MAX = 3;
/** Sent and marked together: what is sent and not marked when the process dies is sent again next time. */
const BATCH = 100;
const RATE_MAX = 1_000_000;

/** Headers that say why it died; a letter that goes back starts anew. */
const OF_DEATH = Object.values(HEADER).filter((name) => /^tl-(error|origin)-/.test(name));

/**
 * The dead letters of one group: `<group>.dead`, and beside it `<group>.redriven`, which marks those that went back. The
 * letters themselves are never changed; they go with the retention of their channel.
 */
export class DeadLetterBox {
  readonly channel: string;
  readonly #marks: string;

  constructor(
    readonly parts: BusParts,
    readonly group: string,
  ) {
    if (!/^[a-zA-Z0-9._-]{3,240}$/.test(group)) {
      throw new TrunklineError(
        'MISUSE',
        `dead letters of "${group.slice(0, 240)}": give a group, as email.send.workers`,
      );
    }
    this.channel = `${group}.dead`;
    this.#marks = `${group}.redriven`;
  }

  /** The oldest first. Not held in memory: read as far as is needed. */
  async *list(): AsyncGenerator<DeadLetter, void, undefined> {
    await this.#ready();
    const redriven = await this.#redriven();
    for await (const delivery of readHistory(this.parts, this.channel)) {
      yield letterOf(delivery, redriven.has(delivery.offset));
    }
  }

  /**
   * Sends letters back to where they failed, for the group that failed alone. Letters that went back already are passed
   * over, so that a redrive that was interrupted goes on where it was; at least once, as everything.
   */
  async redrive(options: RedriveOptions = {}): Promise<RedriveReport> {
    const { where = () => true, limit = Infinity, dryRun = false, redrivesMax = REDRIVES_MAX, signal } = options;
    const pace = this.#pace(options.perSecond);
    const report = { matched: 0, redriven: 0, quarantined: 0, isDryRun: dryRun };
    let batch: DeadLetter[] = [];
    const flush = async (): Promise<void> => {
      await this.#send(batch);
      report.redriven += batch.length;
      batch = [];
    };
    for await (const letter of this.list()) {
      if (letter.isRedriven || !where(letter)) continue;
      if (signal?.aborted === true || report.matched === limit) break;
      report.matched += 1;
      if (letter.redrives >= redrivesMax || letter.truncatedFromBytes !== undefined) {
        report.quarantined += 1;
        continue;
      }
      if (dryRun) continue;
      batch.push(letter);
      const pauseMs = pace();
      if (batch.length < BATCH && pauseMs === 0) continue;
      await flush();
      await new Promise<void>((resolve) => this.parts.clock.after(pauseMs, resolve));
    }
    await flush();
    return report;
  }

  /** How long to wait after one more letter, ms. */
  #pace(perSecond: number | undefined): () => number {
    if (perSecond === undefined) return () => 0;
    if (!(perSecond > 0 && perSecond <= RATE_MAX)) {
      throw new TrunklineError(
        'MISUSE',
        `${this.group}: perSecond is ${perSecond}; give more than 0, up to ${RATE_MAX}`,
      );
    }
    const { clock } = this.parts;
    let dueMs = clock.monotonicMs();
    return () => {
      dueMs = Math.max(dueMs, clock.monotonicMs()) + 1_000 / perSecond;
      return Math.max(0, dueMs - clock.monotonicMs());
    };
  }

  async #send(letters: readonly DeadLetter[]): Promise<void> {
    const { outbox } = this.parts;
    await Promise.all(letters.map((letter) => outbox.send(this.#back(letter))));
    await Promise.all(letters.map((letter) => outbox.send(this.#mark(letter))));
  }

  #back({ key, value, headers, origin, redrives }: DeadLetter): OutgoingMessage {
    const own = new Map(headers);
    for (const name of OF_DEATH) own.delete(name);
    own.set(HEADER.forGroup, utf8(this.group));
    own.set(HEADER.redrives, utf8(String(redrives + 1)));
    return { channel: origin.channel, value, headers: own, isCopy: true, ...(key !== null && { key }) };
  }

  #mark({ offset }: DeadLetter): OutgoingMessage {
    return { channel: this.#marks, value: utf8(String(offset)), headers: new Map() };
  }

  async #redriven(): Promise<ReadonlySet<number>> {
    const offsets = new Set<number>();
    for await (const { value } of readHistory(this.parts, this.#marks)) {
      if (value !== null) offsets.add(Number(fromUtf8(value)));
    }
    return offsets;
  }

  async #ready(): Promise<void> {
    const { engine, channels } = this.parts;
    if (!engine.features.replay) {
      throw new TrunklineError('UNSUPPORTED', `${this.channel}: the engine ${engine.name} lacks replay`);
    }
    await channels.make([this.channel, this.#marks].map((channel) => ({ channel, partitions: 1 })));
  }
}

function letterOf({ offset, key, value, headers, timestampMs }: Delivery, isRedriven: boolean): DeadLetter {
  const text = (name: string): string => headerText(headers, name) ?? '';
  const number = (name: string): number => headerNumber(headers, name) ?? 0;
  const stack = headerText(headers, HEADER.errorStack);
  const truncatedFromBytes = headerNumber(headers, HEADER.truncatedFrom);
  return {
    offset,
    key,
    value,
    headers: new Map(headers),
    ...(truncatedFromBytes !== undefined && { truncatedFromBytes }),
    diedAtMs: timestampMs,
    isRedriven,
    redrives: number(HEADER.redrives),
    attempts: number(HEADER.errorAttempts),
    error: {
      code: text(HEADER.errorCode),
      name: text(HEADER.errorClass),
      text: text(HEADER.errorText),
      ...(stack !== undefined && { stack }),
    },
    origin: {
      channel: text(HEADER.originChannel),
      partition: number(HEADER.originPartition),
      offset: number(HEADER.originOffset),
    },
    firstFailedMs: number(HEADER.errorFirst),
    lastFailedMs: number(HEADER.errorLast),
  };
}
