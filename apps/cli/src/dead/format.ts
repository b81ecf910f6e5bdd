import type { DeadLetter, RedriveReport } from '@trunkline/bus';
import { HIDDEN_REASONS } from '@trunkline/bus/internal';
import { payloadText, shownVersion, versionLabel } from '../core/payload.js';
import { type TableView, escapeControls } from '../core/table.js';
import { formatTime } from '../core/time.js';

/** The dead letters of one group. `redriven` includes discarded ones. Both remain in the topic and count in `letters`. */
export interface DeadLetterCount {
  readonly group: string;
  readonly letters: number;
  readonly redriven: number;
}

export function deadTable(groups: readonly Partial<DeadLetterCount>[]): TableView {
  return {
    head: ['group', 'dead letters', 'redriven'],
    rows: groups.map(({ group, letters, redriven }) => [group, letters, redriven]),
    empty: 'no dead letters',
  };
}

export function toDeadLetterView(letter: DeadLetter): object {
  const { offset, key, value, diedAtMs, error, origin, attempts, redrives, isRedriven, isDiscarded } = letter;
  const texts = { key: payloadText(key), value: payloadText(value), version: shownVersion(letter.headers) };
  return {
    offset,
    time: formatTime(diedAtMs),
    error,
    attempts,
    origin,
    ...texts,
    redrives,
    isRedriven,
    ...(isDiscarded && { isDiscarded }),
    ...(letter.isHidden && { hidden: HIDDEN_REASONS.letter }),
  };
}

/** Formats a dead letter with its error, origin, payload and stack trace. */
export function formatDeadLetter(letter: DeadLetter): string {
  const { offset, key, value, diedAtMs, error, origin, attempts, isRedriven, isDiscarded } = letter;
  const outcome = isDiscarded === true ? ' (discarded)' : isRedriven ? ' (redriven)' : '';
  const absence = letter.isHidden ? `(hidden: ${HIDDEN_REASONS.letter})` : '(tombstone)';
  const stack = error.stack?.split(/\r?\n/) ?? [];
  const from = `${origin.channel} ${origin.partition}/${origin.offset}`;
  const keySuffix = key === null ? '' : `, key ${escapeControls(payloadText(key) ?? '')}`;
  return [
    `${offset}  ${formatTime(diedAtMs)}  ${escapeControls(error.code)}: ${escapeControls(error.text.replace(`[${error.code}] `, ''))}${outcome}`,
    `  from ${escapeControls(from)}${keySuffix}, attempts: ${attempts}`,
    `  ${versionLabel(shownVersion(letter.headers))}${escapeControls(payloadText(value) ?? absence)}`,
    ...stack.map((line) => `    ${escapeControls(line, true)}`),
  ].join('\n');
}

const SKIPPED_OUTCOMES = [
  ['resolved', 'closed without a run'],
  ['quarantined', 'quarantined after too many redrives'],
  ['expired', 'left open as expired'],
  ['superseded', 'left open as superseded'],
  ['blocked', 'left open as blocked'],
  ['invalid', 'left open as invalid'],
] as const;

export function formatRedriveReport(report: RedriveReport): string {
  const notes = SKIPPED_OUTCOMES.flatMap(([outcome, label]) => (report[outcome] ? `${label}: ${report[outcome]}` : []));
  const skipped = SKIPPED_OUTCOMES.reduce((sum, [outcome]) => sum + (report[outcome] ?? 0), 0);
  const summary = report.isDryRun ? `would redrive: ${report.matched - skipped}` : `redriven: ${report.redriven}`;
  return [summary, ...notes].join('; ');
}
