import { isUtf8 } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { utf8 } from '@trunkline/kernel';
import { type TextLine, type TextOptions, decodeText, readTextLines } from '@trunkline/platform';
import { CliError } from '../core/errors.js';
import { escapeControls } from '../core/table.js';
import { type ImportedRecord, importRecord } from './export-format.js';
import { JsonSplitter, type JsonValueText, MAX_MESSAGE_BYTES } from './json-splitter.js';
import { checkedLines } from './line-check.js';

/** A message to send. */
export interface InputMessage extends ImportedRecord {
  /** Its position for error messages, such as `orders.jsonl, line 3`. */
  readonly origin: string;
}

export interface InputOptions {
  readonly file?: string;
  readonly input?: 'lines' | 'json' | 'json-array' | 'export';
  readonly whole?: boolean;
  readonly encoding?: string;
  readonly key?: string;
  readonly keySeparator?: string;
}

export interface InputContext {
  readonly stdin: AsyncIterable<Uint8Array>;
  /** The payloads are known to be text, so `--whole` decodes its input. */
  readonly isText: boolean;
  readonly warn: (text: string) => void;
}

/** Yields the given values, or else the messages of the file or of standard input. */
export async function* readMessages(
  values: readonly string[],
  options: InputOptions,
  context: InputContext,
): AsyncGenerator<InputMessage, void, undefined> {
  const { file, input, key, keySeparator, encoding } = options;
  const message = (text: string, origin: string): InputMessage => {
    const split = at(origin, () => splitKey(text, options));
    return { origin, key: split.key === undefined ? null : utf8(split.key), value: utf8(split.value), headers: [] };
  };
  if (values.length > 0) {
    for (const [index, value] of values.entries()) yield message(value, `value ${index + 1}`);
    return;
  }
  const name = file ?? 'standard input';
  const textOptions = { name, encoding, encodingOption: '--encoding', maxLineLength: MAX_MESSAGE_BYTES * 2 };
  if (options.whole === true) {
    const value = await readWhole(file, textOptions, context);
    yield { origin: name, key: key === undefined ? null : utf8(key), value, headers: [] };
    return;
  }
  const lines = readTextLines(file ?? context.stdin, textOptions);
  if (input === undefined || input === 'lines') {
    const isChecked = input === undefined && keySeparator === undefined;
    for await (const { text, number } of isChecked ? checkedLines(lines, name, context.warn) : lines) {
      const isBlank = text === '' || (keySeparator !== undefined && !text.includes(keySeparator) && text.trim() === '');
      if (!isBlank) yield message(text, `${name}, line ${number}`);
    }
    return;
  }
  for await (const { text, line } of jsonValues(lines, name, input === 'json-array' ? 'elements' : 'documents')) {
    const origin = `${name}, line ${line}`;
    yield input === 'export' ? { origin, ...at(origin, () => importRecord(JSON.parse(text))) } : message(text, origin);
  }
}

/** Splits the key off the text if there is a key separator. Throws CliError if the separator is missing. */
export function splitKey(text: string, { key, keySeparator }: InputOptions): { key?: string; value: string } {
  if (keySeparator === undefined) return { value: text, ...(key !== undefined && { key }) };
  const index = text.indexOf(keySeparator);
  if (index < 0)
    throw new CliError(`a message without ${JSON.stringify(keySeparator)} has no key: ${text.slice(0, 60)}`);
  return { key: text.slice(0, index), value: text.slice(index + keySeparator.length) };
}

/** Adds the position in the input to a CliError. Other errors are returned unchanged. */
export function withOrigin(origin: string, reason: unknown): unknown {
  return reason instanceof CliError
    ? new CliError(escapeControls(`${origin}: ${reason.message}`), { cause: reason })
    : reason;
}

function at<T>(origin: string, parse: () => T): T {
  try {
    return parse();
  } catch (reason) {
    throw withOrigin(origin, reason);
  }
}

async function* jsonValues(
  lines: AsyncIterable<TextLine>,
  name: string,
  unit: 'documents' | 'elements',
): AsyncGenerator<JsonValueText, void, undefined> {
  const splitter = new JsonSplitter(unit);
  let origin = name;
  for await (const { text, number } of lines) {
    origin = `${name}, line ${number}`;
    yield* at(origin, () => [...splitter.push(text, number)]);
  }
  if (splitter.isIncomplete) throw new CliError(`${origin}: not valid JSON: unexpected end of input`);
}

/** The input may be binary, so it is decoded only if something says that it is text. */
async function readWhole(
  file: string | undefined,
  options: TextOptions & { readonly name: string },
  { stdin, isText, warn }: InputContext,
): Promise<Uint8Array> {
  const { name, encoding } = options;
  const chunks: Uint8Array[] = [];
  let sizeBytes = 0;
  const source: AsyncIterable<Uint8Array> = file === undefined ? stdin : createReadStream(file);
  for await (const chunk of source) {
    chunks.push(chunk);
    sizeBytes += chunk.byteLength;
    if (sizeBytes > MAX_MESSAGE_BYTES) throw new CliError(`${name}: a message exceeds ${MAX_MESSAGE_BYTES} bytes`);
  }
  const bytes = Buffer.concat(chunks);
  const hasBom = /^(efbbbf|fffe|feff)/.test(bytes.toString('hex', 0, 3));
  const isPlainUtf8 = !hasBom && isUtf8(bytes) && !bytes.includes(0);
  if (encoding !== undefined || (!isPlainUtf8 && (isText || /\.json$/i.test(name)))) {
    return utf8(decodeText(bytes, name, options));
  }
  if (hasBom)
    warn(`${name} starts with a byte order mark and is sent unchanged; --encoding utf-8 converts it to UTF-8`);
  return bytes;
}
