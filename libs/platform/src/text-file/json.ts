import { TextFileError } from './text-file-error.js';

/**
 * Parses JSON text whose line endings are LF. `firstLine` is the line of `file` on which the text starts.
 *
 * @throws {TextFileError} `INVALID_JSON`, with the line and column of the first character that is not valid.
 */
export function parseJsonText(text: string, file: string, firstLine = 1): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (text.trim() === '') throw new TextFileError('INVALID_JSON', file, 'not valid JSON: it is empty', { cause });
    const offset = errorOffset(text);
    const lines = text.slice(0, offset).split('\n');
    throw new TextFileError('INVALID_JSON', file, `not valid JSON: ${describeError(text, offset)}`, {
      line: firstLine + lines.length - 1,
      column: Array.from(lines.at(-1) ?? '').length + 1,
      cause,
    });
  }
}

/** V8 gives no position for an unexpected token, so this bisects for the longest prefix that could still become JSON. */
function errorOffset(text: string): number {
  let valid = 0;
  let invalid = text.length + 1;
  while (invalid - valid > 1) {
    const middle = (valid + invalid) >>> 1;
    if (isJsonPrefix(text.slice(0, middle))) valid = middle;
    else invalid = middle;
  }
  return valid;
}

function isJsonPrefix(prefix: string): boolean {
  try {
    JSON.parse(prefix);
    return true;
  } catch (error) {
    // Under a test runner the error may come from another realm, so `instanceof` is not used.
    const message = String(error);
    const position = / JSON at position (\d+)(?: \(line \d+ column \d+\))?$/.exec(message)?.[1];
    return position === undefined
      ? message.endsWith('Unexpected end of JSON input')
      : Number(position) >= prefix.length;
  }
}

function describeError(text: string, offset: number): string {
  const point = text.codePointAt(offset);
  if (point === undefined) return 'unexpected end of input';
  const character = String.fromCodePoint(point);
  if (character === '\n') return 'unexpected end of line';
  const shown = /[!-~]/.test(character) ? `'${character}'` : `U+${point.toString(16).toUpperCase().padStart(4, '0')}`;
  if (/[\]}]/.test(character) && text.slice(0, offset).trimEnd().endsWith(',')) {
    return `unexpected ${shown}; remove the comma before it`;
  }
  if (/['‘’“”]/.test(character)) return `unexpected ${shown}; strings need straight double quotes`;
  if (/^\/[/*]/.test(text.slice(offset, offset + 2))) return `unexpected ${shown}; JSON has no comments`;
  return `unexpected ${shown}`;
}
