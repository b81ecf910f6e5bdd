// Reads a part's result from its output, and summarizes the results of a run.
import { stripVTControlCharacters } from 'node:util';

/**
 * @typedef {{ passed: number, failed: number, failures: string[], leftOut: string[] }} Outcome
 * @typedef {Outcome & { name: string, seconds: number, commit: string, isEarlier?: boolean }} Result
 */

const MAX_FAILURE_LINES = 10;
const MAX_LINE_LENGTH = 500;

/**
 * A command may print lines that start with `failed: ` or `left out: `, and `N passed, N failed`. Without those counts
 * it is one check.
 *
 * @param {string} output
 * @param {string} [error] Why the command did not succeed.
 * @returns {Outcome}
 */
export function outcomeOf(output, error) {
  const lines = stripVTControlCharacters(output)
    .split(/[\r\n]/)
    .filter((line) => line.trim() !== '')
    .map((line) => line.slice(0, MAX_LINE_LENGTH));
  const after = (prefix) => lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
  const counts = lines.map((line) => /^(\d+) passed, (\d+) failed/.exec(line)).findLast(Boolean);
  const errors = error === undefined ? [] : [error];
  const passed = Number(counts?.[1] ?? 1 - errors.length);
  const failed = Math.max(Number(counts?.[2] ?? 0), errors.length);
  const named = after('failed: ').slice(0, MAX_FAILURE_LINES);
  const details = named.length > 0 ? named : lines.slice(-MAX_FAILURE_LINES);
  return { passed, failed, failures: failed > 0 ? [...details, ...errors] : [], leftOut: after('left out: ') };
}

/**
 * Failures come last, because a CI system may keep only the end of a long log.
 *
 * @param {Result[]} results
 * @param {string[]} otherParts The names of the parts that were not selected.
 * @returns {string}
 */
export function summarize(results, otherParts) {
  const section = (title, lines) => (lines.length === 0 ? [] : ['', `=== ${title}`, ...lines]);
  const linesOf = (field) => results.flatMap((result) => result[field].map((line) => `${result.name}: ${line}`));
  const total = (field) => results.reduce((sum, result) => sum + result[field], 0);
  const others = otherParts.length === 0 ? [] : [`other parts (npm run parts -- NAME): ${otherParts.join(', ')}`];
  return [
    ...section('what was left out', [...linesOf('leftOut'), ...others]),
    ...section('what ran', results.map(rowOf)),
    ...section('what failed', linesOf('failures')),
    '',
    `total: ${total('seconds')} s`,
    `${total('passed')} passed, ${total('failed')} failed`,
  ].join('\n');
}

/** @type {(result: Result) => string} */
function rowOf({ name, seconds, passed, failed, commit, isEarlier }) {
  const cells = [`${seconds} s`, `${passed} passed`, `${failed} failed`].map((cell) => cell.padStart(13));
  return `${name.padEnd(20)}${cells.join('')}${isEarlier ? `   in an earlier run, at ${commit}` : ''}`;
}
