import { createReadStream, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { EMPTY_BYTES, asError, systemCode } from '@trunkline/kernel';
import { FileDecoder, type TextOptions } from './decoder.js';
import { parseJsonText } from './json.js';
import { TextFileError } from './text-file-error.js';

export type { TextOptions } from './decoder.js';
export { parseJsonText } from './json.js';
export { TextFileError, type TextFileErrorCode } from './text-file-error.js';

/** A path, or a stream of bytes such as `process.stdin`. */
export type TextSource = string | AsyncIterable<Uint8Array>;

export interface LineOptions extends TextOptions {
  /** In characters. Default: 128 Mi. */
  readonly maxLineLength?: number | undefined;
}

export interface TextLine {
  /** The line without its line ending and without a byte order mark. */
  readonly text: string;
  /** Counted from 1. Blank lines count. */
  readonly number: number;
}

const DEFAULT_MAX_LINE_LENGTH = 128 * 1024 * 1024;

/**
 * Reads a whole text file. Byte order marks are removed, and CRLF and CR become LF.
 *
 * @throws {TextFileError} if the file cannot be read or is not valid text.
 */
export async function readTextFile(path: string, options: TextOptions = {}): Promise<string> {
  const file = options.name ?? path;
  const bytes = await readFile(path).catch((error: unknown) => Promise.reject(readError(error, file)));
  return decodeText(bytes, file, options);
}

/** The synchronous form of {@link readTextFile}. */
export function readTextFileSync(path: string, options: TextOptions = {}): string {
  const file = options.name ?? path;
  try {
    return decodeText(readFileSync(path), file, options);
  } catch (error) {
    throw readError(error, file);
  }
}

/** Reads a file with {@link readTextFile} and parses it. A syntax error names the file, line and column. */
export async function readJsonFile(path: string, options: TextOptions = {}): Promise<unknown> {
  return parseJsonText(await readTextFile(path, options), options.name ?? path);
}

/** Decodes bytes that are already in memory, as {@link readTextFile} does. `file` names them in errors. */
export function decodeText(bytes: Uint8Array, file: string, options: TextOptions = {}): string {
  // Concatenated files have a byte order mark at the start of a later line.
  return new FileDecoder(file, options).decode(bytes, { stream: false }).replaceAll('\n\ufeff', '\n');
}

/**
 * Streams the lines of a file or stream. Blank lines are yielded too, and a line ending at the end of the input does
 * not start another line.
 *
 * @throws {TextFileError} for invalid text or a line over the limit.
 * @example
 * for await (const { text, number } of readTextLines(path ?? process.stdin)) send(text, number);
 */
export async function* readTextLines(source: TextSource, options: LineOptions = {}): AsyncGenerator<TextLine, void> {
  let number = 0;
  for await (const lines of readLineBatches(source, options))
    for (const text of lines) yield { text, number: ++number };
}

/**
 * Streams the lines that each chunk of a file or stream completes, and throws at the first invalid chunk.
 * `node:readline` has no limit on a line's length, and ends a line at U+2028, which JSON and CSV values may contain.
 */
export async function* readLineBatches(source: TextSource, options: LineOptions = {}): AsyncGenerator<string[], void> {
  const { maxLineLength = DEFAULT_MAX_LINE_LENGTH } = options;
  const file = options.name ?? (typeof source === 'string' ? source : 'standard input');
  const decoder = new FileDecoder(file, options);
  let [rest, count] = ['', 0];
  try {
    const chunks: AsyncIterable<Uint8Array> = typeof source === 'string' ? createReadStream(source) : source;
    for await (const bytes of chunks) {
      const lines = decoder.decode(bytes, { stream: true }).split('\n');
      lines[0] = rest + lines[0];
      const tooLong = lines.findIndex(({ length }) => length > maxLineLength);
      if (tooLong !== -1) {
        const reason = `the line is longer than ${maxLineLength} characters`;
        throw new TextFileError('LINE_TOO_LONG', file, reason, { line: count + tooLong + 1 });
      }
      rest = lines.pop() ?? '';
      count += lines.length;
      yield lines.map(withoutMark);
    }
  } catch (error) {
    throw readError(error, file);
  }
  rest += decoder.decode(EMPTY_BYTES, { stream: false });
  if (rest !== '') yield [withoutMark(rest)];
}

function withoutMark(line: string): string {
  return line.startsWith('\ufeff') ? line.slice(1) : line;
}

function readError(cause: unknown, file: string): TextFileError {
  if (cause instanceof TextFileError) return cause;
  const code = systemCode(cause);
  if (code === 'ENOENT' || code === 'ENOTDIR') return new TextFileError('NOT_FOUND', file, 'no such file', { cause });
  const reason = code === 'EISDIR' ? 'is a directory, not a file' : `cannot be read: ${asError(cause).message}`;
  return new TextFileError('UNREADABLE', file, reason, { cause });
}
