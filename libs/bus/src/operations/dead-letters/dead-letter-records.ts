import { markedOffset } from '../../core/dead-letter-channels.js';
import type { Delivery, MessageHeaders } from '../../core/engine.js';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { JOB_ID_LENGTH_MAX } from '../../core/options/tracking-options.js';
import type { DeadLetter } from './dead-letter.js';

export type LetterOutcome = 'redriven' | 'discarded';
/** `restorable` is a discard that has removed a failed job, which `job.retry()` can enqueue again. */
export type Closure = LetterOutcome | 'restorable';
type Position = Pick<Delivery, 'offset' | 'timestampMs'>;

/** The markers of a group's dead letters that were redriven or discarded. */
export class DeadLetterMarkers {
  readonly #closures = new Map<string, Closure>();
  /** By message identity. A tracked job does not carry its count, because the store retries its original record. */
  readonly #redrives = new Map<string, { readonly offset: number; readonly count: number }[]>();

  /** Adds a record of `<group>.redriven`, if it is a marker. */
  add({ value, headers }: Pick<Delivery, 'value' | 'headers'>): void {
    const offset = markedOffset({ value });
    if (offset === undefined) return;
    const id = markerId(offset, headerNumber(headers, HEADER.originTimestamp));
    const discard = headerText(headers, HEADER.discarded);
    this.#closures.set(id, discard === undefined ? 'redriven' : discard === 'restorable' ? discard : 'discarded');
    const identity = headerText(headers, HEADER.originMessage);
    const count = headerNumber(headers, HEADER.redrives);
    if (identity !== undefined && count !== undefined)
      this.#redrives.set(identity, [...(this.#redrives.get(identity) ?? []), { offset, count }]);
  }

  /** How often the message of a dead letter had been redriven before it was written. */
  redrivesOf(letter: Pick<Delivery, 'offset' | 'headers'>): number {
    const marked = this.#redrives.get(identityOf(letter))?.findLast(({ offset }) => offset < letter.offset);
    return Math.max(marked?.count ?? 0, headerNumber(letter.headers, HEADER.redrives) ?? 0);
  }

  outcomeOf(letter: Position): LetterOutcome | undefined {
    const closure = this.#closureOf(letter);
    return closure === 'restorable' ? 'discarded' : closure;
  }

  isRestorable(letter: Position): boolean {
    return this.#closureOf(letter) === 'restorable';
  }

  /** Whether a dead letter is closed permanently. No action needs its content then, so no reader shows it. */
  isFinal(letter: Position): boolean {
    return this.#closureOf(letter) !== undefined && !this.isRestorable(letter);
  }

  #closureOf({ offset, timestampMs }: Position): Closure | undefined {
    return this.#closures.get(markerId(offset, timestampMs)) ?? this.#closures.get(markerId(offset));
  }
}

/**
 * Offsets are reused when the dead-letter channel is re-created or Redis loses data, so a marker also has the timestamp
 * of its dead letter. A marker without a time matches by offset alone.
 */
function markerId(offset: number, timestampMs?: number): string {
  return `${offset}@${timestampMs ?? ''}`;
}

/**
 * Identifies the message of a dead letter: one enqueue or one event. A message has several dead letters if it failed
 * again after a retry, or if a write was repeated. A tracked job keeps its message id when its position changes.
 */
export function identityOf({ offset, headers }: Pick<Delivery, 'offset' | 'headers'>): string {
  const [messageId, jobId] = [headerText(headers, HEADER.ceId), headerText(headers, HEADER.jobId)];
  if (messageId && jobId) return `job ${messageId} ${jobId}`;
  const sentAtMs = headerNumber(headers, HEADER.originTimestamp);
  return sentAtMs === undefined ? `letter ${offset}` : `${originOf(headers)}@${sentAtMs}`;
}

/** The position of a dead letter's message, as `channel/partition/offset`. */
export function originOf(headers: MessageHeaders): string {
  const names = [HEADER.originChannel, HEADER.originPartition, HEADER.originOffset];
  return names.map((name) => headerText(headers, name)).join('/');
}

/** The id that a dead letter's job has if its queue is tracked. A worker gives one to the job of an untracked sender. */
export function jobIdOf(headers: MessageHeaders): string {
  const given = headerText(headers, HEADER.jobId) ?? headerText(headers, HEADER.ceId);
  return given && given.length <= JOB_ID_LENGTH_MAX ? given : originOf(headers);
}

/** Decodes a record of `<group>.dead`. One that is closed permanently has no value, headers or error text. */
export function toDeadLetter(
  { offset, key, value, headers, timestampMs }: Delivery,
  markers: DeadLetterMarkers,
): DeadLetter {
  const outcome = markers.outcomeOf({ offset, timestampMs });
  const text = (name: string): string => headerText(headers, name) ?? '';
  const number = (name: string): number => headerNumber(headers, name) ?? 0;
  const isHidden = markers.isFinal({ offset, timestampMs });
  const stack = isHidden ? undefined : headerText(headers, HEADER.errorStack);
  const truncatedFromBytes = headerNumber(headers, HEADER.truncatedFrom);
  return {
    offset,
    key,
    value: isHidden ? null : value,
    headers: new Map(isHidden ? [] : headers),
    ...(isHidden && { isHidden }),
    ...(truncatedFromBytes !== undefined && { truncatedFromBytes }),
    diedAtMs: timestampMs,
    isRedriven: outcome !== undefined,
    ...(outcome === 'discarded' && { isDiscarded: true }),
    redrives: markers.redrivesOf({ offset, headers }),
    attempts: number(HEADER.errorAttempts),
    error: {
      code: text(HEADER.errorCode),
      name: text(HEADER.errorClass),
      text: isHidden ? '' : text(HEADER.errorText),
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
