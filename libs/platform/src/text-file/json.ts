import { parse } from '@humanwhocodes/momoa';
import { asError } from '@trunkline/kernel';
import { TextFileError } from './text-file-error.js';

interface Position {
  readonly line: number;
  readonly column: number;
  readonly offset: number;
}

/**
 * Parses JSON text whose line endings are LF.
 *
 * @throws {TextFileError} `INVALID_JSON`, with the line and column of the first token that is not valid.
 */
export function parseJsonText(text: string, file: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    if (text.trim() === '') throw new TextFileError('INVALID_JSON', file, 'not valid JSON: it is empty', { cause });
    const { line, column, offset } = errorPosition(text);
    const problem = offset === undefined ? asError(cause).message : describeError(text, offset);
    throw new TextFileError('INVALID_JSON', file, `not valid JSON: ${problem}`, { line, column, cause });
  }
}

/** V8 gives no position for an unexpected token. Momoa gives none if the nesting overflows its stack. */
function errorPosition(text: string): Partial<Position> {
  try {
    parse(`${text}\0`); // Without an invalid character at the end, Momoa blames the last token of unfinished text.
    return {};
  } catch (error) {
    return error as Partial<Position>;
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
