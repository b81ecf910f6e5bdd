/** Why a text file could not be read. */
export type TextFileErrorCode =
  'NOT_FOUND' | 'UNREADABLE' | 'UNKNOWN_ENCODING' | 'INVALID_ENCODING' | 'LINE_TOO_LONG' | 'INVALID_JSON';

interface TextFileErrorDetails {
  readonly line?: number | undefined;
  readonly column?: number | undefined;
  readonly cause?: unknown;
}

/** A text file cannot be read. The message is for the user: it names the file, the position and the cause. */
export class TextFileError extends Error {
  /** Counted from 1. Undefined if the error concerns the whole file. */
  readonly line: number | undefined;
  /** Counted from 1. */
  readonly column: number | undefined;

  constructor(
    readonly code: TextFileErrorCode,
    readonly file: string,
    /** The message without the file and the position. */
    readonly reason: string,
    { line, column, cause }: TextFileErrorDetails = {},
  ) {
    const position = (line === undefined ? '' : `, line ${line}`) + (column === undefined ? '' : `, column ${column}`);
    super(`${file}${position}: ${reason}`, cause === undefined ? undefined : { cause });
    this.name = 'TextFileError';
    this.line = line;
    this.column = column;
  }
}
