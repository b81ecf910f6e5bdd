import { TextDecoder, getBOMEncoding } from '@exodus/bytes/encoding.js';
import { TextFileError } from './text-file-error.js';

export interface TextOptions {
  /** A WHATWG label. A byte order mark overrides it. Default: UTF-8. */
  readonly encoding?: string | undefined;
  /** The option with which the user sets `encoding`, such as `--encoding`. Error messages suggest it. */
  readonly encodingOption?: string | undefined;
  /** What error messages call the input. Default: the path, or `standard input` for a stream. */
  readonly name?: string | undefined;
  /** Turns invalid bytes into U+FFFD instead of throwing, for a file whose comments may be in any encoding. */
  readonly isLenient?: boolean | undefined;
}

/** Decodes one file, chunk by chunk, into text with LF line endings. */
export class FileDecoder {
  #encoding: string;
  /** The strict decoder does not say where a byte is invalid. The lenient one's U+FFFD does. */
  #decoders: Record<'strict' | 'lenient', InstanceType<typeof TextDecoder>> | undefined;
  #followsCr = false;
  /** The line on which the next chunk starts. */
  #line = 1;

  constructor(
    private readonly file: string,
    private readonly options: TextOptions,
  ) {
    try {
      this.#encoding = new TextDecoder(options.encoding).encoding;
    } catch (cause) {
      const reason = `unknown encoding "${options.encoding}"; use a name such as utf-8, utf-16le, windows-1252 or shift_jis`;
      throw new TextFileError('UNKNOWN_ENCODING', file, reason, { cause });
    }
  }

  /** @throws {TextFileError} with the line of an invalid byte or a NUL character. */
  decode(bytes: Uint8Array, { stream }: { readonly stream: boolean }): string {
    if (this.#decoders === undefined) {
      this.#encoding = getBOMEncoding(bytes) ?? this.#encoding;
      const strict = new TextDecoder(this.#encoding, { fatal: this.options.isLenient !== true });
      this.#decoders = { strict, lenient: new TextDecoder(this.#encoding) };
    }
    const name = this.#encoding.toUpperCase();
    const decoded = this.#decoders.lenient.decode(bytes, { stream });
    const text = (this.#followsCr ? decoded.replace(/^\n/, '') : decoded).replaceAll(/\r\n?/g, '\n');
    // Workbooks and UTF-16 without a mark have invalid bytes too, but no legacy encoding would read them.
    if (text.includes('\0')) throw this.#error(text, '\0', `not a text file in ${name}, since it has a NUL character`);
    try {
      this.#decoders.strict.decode(bytes, { stream });
    } catch {
      throw this.#error(text, '\ufffd', `not valid ${name}`);
    }
    if (decoded !== '') this.#followsCr = decoded.endsWith('\r');
    this.#line += countLineEndings(text);
    return text;
  }

  #error(text: string, character: string, problem: string): TextFileError {
    const { encodingOption: option } = this.options;
    const example = character === '\0' ? 'utf-16le' : 'windows-1252';
    const naming = option === undefined ? '' : `, or name its encoding with ${option}, such as ${example}`;
    const line = this.#line + countLineEndings(text.split(character, 1)[0]!);
    return new TextFileError('INVALID_ENCODING', this.file, `${problem}; save the file as UTF-8${naming}`, { line });
  }
}

function countLineEndings(text: string): number {
  return text.split('\n').length - 1;
}
