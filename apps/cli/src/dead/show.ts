import type { DeadLetter, RedriveReport } from '@trunkline/bus';
import { payloadText } from '../core/payload.js';
import { type TableView, plainText } from '../core/table.js';
import { showTime } from '../core/time.js';

/** How many dead letters a group has; those that were sent back stay where they are, and count. */
export interface ListedDead {
  readonly group: string;
  readonly letters: number;
  readonly redriven: number;
}

export function deadTable(groups: readonly ListedDead[]): TableView {
  return {
    head: ['group', 'letters', 'sent back'],
    rows: groups.map(({ group, letters, redriven }) => [group, letters, redriven]),
    empty: 'there are no dead letters',
  };
}

export function shownLetter(letter: DeadLetter): object {
  const { offset, key, value, diedAtMs, error, origin, attempts, redrives, isRedriven } = letter;
  const texts = { key: payloadText(key), value: payloadText(value) };
  return { offset, time: showTime(diedAtMs), error, attempts, origin, ...texts, redrives, isRedriven };
}

/** The error, the origin, the payload and the stack trace. */
export function letterText(letter: DeadLetter): string {
  const { offset, key, value, diedAtMs, error, origin, attempts, isRedriven } = letter;
  const stack = error.stack?.split(/\r?\n/) ?? [];
  const from = `${origin.channel} ${origin.partition}/${origin.offset}`;
  const said = key === null ? '' : `, key ${plainText(payloadText(key) ?? '')}`;
  return [
    `${offset}  ${showTime(diedAtMs)}  ${plainText(error.code)}: ${plainText(error.text.replace(`[${error.code}] `, ''))}${isRedriven ? ' (sent back)' : ''}`,
    `  from ${plainText(from)}${said}, attempts: ${attempts}`,
    `  ${plainText(payloadText(value) ?? '(tombstone)')}`,
    ...stack.map((line) => `    ${plainText(line, true)}`),
  ].join('\n');
}

export function redriveText({ matched, redriven, quarantined, isDryRun }: RedriveReport): string {
  const kept = quarantined === 0 ? '' : `; came back too often and stay: ${quarantined}`;
  return isDryRun ? `would be sent back: ${matched - quarantined}${kept}` : `sent back: ${redriven}${kept}`;
}
