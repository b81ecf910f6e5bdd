import {
  type TextEncoding,
  detectEncoding,
  isUtf8Line,
  likelyLegacyEncoding,
  looksBinary,
  wideEncoding,
} from './encoding.js';
import { TextFileError } from './text-file-error.js';

export interface TextOptions {
  /** A WHATWG label, `utf-32le` or `utf-32be`. A byte order mark overrides it. Default: UTF-8, UTF-16 or UTF-32, detected. */
  readonly encoding?: string | undefined;
  /** The option with which the user sets `encoding`, such as `--encoding`. Error messages suggest it. */
  readonly encodingOption?: string | undefined;
  /** What error messages call the input. Default: the path, or `standard input` for a stream. */
  readonly name?: string | undefined;
  /** Default: 128 MiB. */
  readonly maxLineBytes?: number | undefined;
}

export interface TextLine {
  /** The line without its line ending and without a byte order mark. */
  readonly text: string;
  /** Counted from 1. Blank lines count. */
  readonly number: number;
}

const LF = 0x0a;
const CR = 0x0d;
const EMPTY: Buffer = Buffer.alloc(0);
const DEFAULT_MAX_LINE_BYTES = 128 * 1024 * 1024;
/** Detection waits for this many bytes, unless a line is complete earlier. */
const DETECTION_BYTES = 256;

/**
 * Turns chunks of bytes into lines. It splits before it decodes, so an invalid byte is reported with its line, after
 * all the lines before it. In every supported encoding, the code units of LF and CR are never part of another character.
 */
export class LineDecoder {
  private encoding: TextEncoding | undefined;
  private start = EMPTY;
  /** Bytes that wait for detection, or the first bytes of a code unit. */
  private unscanned = EMPTY;
  private pieces: Buffer[] = [];
  private lineBytes = 0;
  private number = 1;
  private afterCarriageReturn = false;

  constructor(
    private readonly file: string,
    private readonly options: TextOptions,
  ) {}

  /** Yields the lines that `chunk` completes. Keeps a reference to the rest of the chunk. */
  *push(chunk: Uint8Array): Generator<TextLine> {
    const view = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength);
    this.unscanned = this.unscanned.length === 0 ? view : Buffer.concat([this.unscanned, view]);
    if (this.encoding !== undefined || canDetect(this.unscanned)) yield* this.scan();
  }

  /** Yields the remaining lines. The last one is the text after the last line ending, and may be empty. */
  *end(): Generator<TextLine> {
    yield* this.scan();
    this.append(this.unscanned);
    // UTF-8 that was appended to a UTF-16 file would decode without error, as one line of CJK characters.
    const { name, unitBytes } = this.currentEncoding();
    if (unitBytes > 1 && this.options.encoding === undefined && isUtf8Line(Buffer.concat(this.pieces))) {
      const reason = `not valid ${name.toUpperCase()}; ${mixedEncodings('utf-8')}`;
      throw new TextFileError('INVALID_ENCODING', this.file, reason, { line: this.number });
    }
    yield this.takeLine();
  }

  private currentEncoding(): TextEncoding {
    if (this.encoding === undefined) {
      this.start = this.unscanned;
      this.encoding = detectEncoding(this.start, this.options.encoding, this.file);
    }
    return this.encoding;
  }

  private *scan(): Generator<TextLine> {
    const { unitBytes, bigEndian } = this.currentEncoding();
    const bytes = this.unscanned;
    const end = bytes.length - (bytes.length % unitBytes);
    this.unscanned = bytes.subarray(end);
    const find = (unit: number, from: number): number => indexOfUnit(bytes, unit, from, end, unitBytes, bigEndian);
    let from = 0;
    let lf = find(LF, 0);
    let cr = find(CR, 0);
    for (let at = Math.min(lf, cr); at < end; at = Math.min(lf, cr)) {
      const completesCrLf = at === lf && at === from && this.afterCarriageReturn;
      this.afterCarriageReturn = at === cr;
      if (!completesCrLf) {
        this.append(bytes.subarray(from, at));
        yield this.takeLine();
      }
      from = at + unitBytes;
      if (at === lf) lf = find(LF, from);
      else cr = find(CR, from);
    }
    if (from < end) {
      this.afterCarriageReturn = false;
      this.append(bytes.subarray(from, end));
    }
  }

  private append(piece: Buffer): void {
    const { maxLineBytes = DEFAULT_MAX_LINE_BYTES } = this.options;
    this.lineBytes += piece.length;
    if (this.lineBytes > maxLineBytes) {
      const reason = `the line is longer than ${maxLineBytes} bytes`;
      throw new TextFileError('LINE_TOO_LONG', this.file, reason, { line: this.number });
    }
    this.pieces.push(piece);
  }

  private takeLine(): TextLine {
    const bytes = this.pieces.length === 1 ? (this.pieces[0] ?? EMPTY) : Buffer.concat(this.pieces);
    this.pieces = [];
    this.lineBytes = 0;
    const text = this.currentEncoding().decode(bytes);
    if (text === undefined || text.includes('\0')) throw this.invalidLine(bytes, text !== undefined);
    // Concatenated files have a byte order mark at the start of a later line.
    return { text: text.startsWith('\ufeff') ? text.replace(/^\ufeff+/, '') : text, number: this.number++ };
  }

  private invalidLine(bytes: Buffer, hasNul: boolean): TextFileError {
    const encoding = this.currentEncoding();
    const invalid = (reason: string): TextFileError =>
      new TextFileError('INVALID_ENCODING', this.file, `not valid ${encoding.name.toUpperCase()}; ${reason}`, {
        line: this.number,
      });
    const fix = (label: string): string =>
      this.options.encodingOption === undefined
        ? 'Save the file as UTF-8'
        : `Save the file as UTF-8, or pass ${this.options.encodingOption} ${label}`;

    if (encoding.unitBytes === 1) {
      const wideFile = wideEncoding(this.start, this.file)?.name;
      if (wideFile !== undefined) return invalid(`the file looks like ${wideFile}. ${fix(wideFile)}`);
      // Windows PowerShell's `>>` appends UTF-16 to a file in any encoding.
      const wideLine = wideEncoding(bytes, this.file)?.name;
      if (wideLine !== undefined) return invalid(mixedEncodings(wideLine));
    }
    if (hasNul || (encoding.unitBytes === 1 && looksBinary(bytes))) {
      const reason = `not a text file; it contains ${hasNul ? 'a NUL character' : 'binary data'}`;
      return new TextFileError('BINARY', this.file, reason, { line: this.number });
    }
    if (encoding.name !== 'utf-8') return invalid(`the file is truncated or in another encoding. ${fix('<name>')}`);
    const likely = likelyLegacyEncoding(bytes);
    return likely === undefined
      ? invalid(`the file is in a legacy encoding such as windows-1251, shift_jis or gbk. ${fix('<name>')}`)
      : invalid(`the file is probably ${likely} (Latin-1, "ANSI"). ${fix(likely)}`);
  }
}

function mixedEncodings(lineEncoding: string): string {
  return `this line looks like ${lineEncoding}, so the file mixes encodings. Save all of it as UTF-8`;
}

/** A short line typed at a terminal or written to a pipe must not wait for more input. */
function canDetect(bytes: Buffer): boolean {
  if (bytes.length >= DETECTION_BYTES) return true;
  const mayBeWide = bytes.includes(0) || (bytes[0] ?? 0) >= 0xfe;
  if (!mayBeWide) return bytes.includes(LF);
  return bytes.length >= 4 && bytes.length % 2 === 0 && bytes.subarray(-2).includes(LF);
}

/** The offset of the next code unit with the value `unit` (below 256), or `end`. */
function indexOfUnit(
  bytes: Buffer,
  unit: number,
  from: number,
  end: number,
  unitBytes: number,
  bigEndian: boolean,
): number {
  for (let at = bytes.indexOf(unit, from); at !== -1 && at < end; at = bytes.indexOf(unit, at + 1)) {
    if (unitBytes === 1) return at;
    const start = at - (at % unitBytes);
    if ((bigEndian ? bytes.readUIntBE(start, unitBytes) : bytes.readUIntLE(start, unitBytes)) === unit) return start;
  }
  return end;
}
