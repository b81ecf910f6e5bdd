import { TextFileError, type TextLine } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import { isJson } from '../core/json.js';
import { isExportedRecord } from './export-format.js';
import { JsonSplitter } from './json-splitter.js';

/** Input that is still an unfinished JSON document after this many lines is assumed to be one multi-line document. */
const MAX_HELD_LINES = 1_000;
const OVERRIDE = '--input lines to send each line as it is';

/**
 * Passes lines on when the user has not chosen a format. Throws if they are really an export or a JSON document that
 * spans several lines, and warns about JSON Lines that are not all valid. Lines are held back only while they could
 * still be the start of such a document.
 */
export async function* checkedLines(
  lines: AsyncIterable<TextLine>,
  source: string,
  warn: (text: string) => void,
): AsyncGenerator<TextLine, void, undefined> {
  const splitter = new JsonSplitter('documents');
  let held: TextLine[] = [];
  let first: TextLine | undefined;
  let [count, jsonCount, invalidCount, firstInvalid] = [0, 0, 0, 0];
  for await (const line of lines) {
    const text = line.text.trim();
    if (text === '') {
      // Whitespace is a message in a text file, but not between JSON lines.
      if (first !== undefined && jsonCount === 0 && held.length === 0) yield line;
      continue;
    }
    count += 1;
    first ??= line;
    if (!isJson(line.text)) {
      invalidCount += 1;
      firstInvalid ||= line.number;
    } else if (/^[{[]/.test(text)) {
      jsonCount += 1;
      if (line === first && isExportedRecord(JSON.parse(text))) {
        throw new CliError(`${source} is an export; use --input export to restore its messages, or ${OVERRIDE}`);
      }
    }
    if (held.length > 0 || (line === first && jsonCount === 0 && /^[{[]/.test(text))) {
      const state = feed(splitter, line);
      held.push(line);
      if (state === 'complete' && held.length > 1) throw multiLineError(source, first);
      if (state === 'incomplete' && held.length > MAX_HELD_LINES) throw multiLineError(source, first);
      // A bracket alone on the first line is pretty-printed JSON, even if it has an error further down.
      if (state === 'invalid' && isLoneBracket(first)) throw multiLineError(source, first);
      if (state === 'incomplete') continue;
      yield* held;
      held = [];
    } else {
      yield line;
    }
  }
  if (held.length > 1 && isLoneBracket(held[0]!)) throw multiLineError(source, held[0]!);
  yield* held;
  if (invalidCount > 0 && (jsonCount > 0 || /\.(jsonl?|ndjson)$/i.test(source))) {
    const others = invalidCount > 1 ? ` and ${invalidCount - 1} more` : '';
    warn(`${source}, line ${firstInvalid}${others}: not valid JSON, sent as text; --input json rejects invalid JSON`);
  } else if (count === 1 && jsonCount === 1 && /^\s*\[\s*\{/.test(first!.text)) {
    warn(`${source} is one JSON array, sent as one message; --input json-array sends one message per element`);
  }
}

function feed(splitter: JsonSplitter, { text, number }: TextLine): 'complete' | 'incomplete' | 'invalid' {
  try {
    return splitter.push(text, number).next().done === true ? 'incomplete' : 'complete';
  } catch {
    return 'invalid';
  }
}

function isLoneBracket({ text }: TextLine): boolean {
  return /^\s*[{[]\s*$/.test(text);
}

function multiLineError(source: string, { text, number }: TextLine): TextFileError {
  const advice = text.trimStart().startsWith('[')
    ? 'a JSON array spans several lines; use --input json-array to send each element, --input json to send the array'
    : 'a JSON document spans several lines; use --input json to send each document as one message';
  return new TextFileError('INVALID_JSON', source, `${advice}, or ${OVERRIDE}`, { line: number });
}
