import { CliError } from '../core/errors.js';
import { isJson, jsonTokens } from '../core/json.js';

export interface JsonValueText {
  /** The value as it was written, without the whitespace between its tokens. */
  readonly text: string;
  /** The line on which it starts. */
  readonly line: number;
}

type Expected = 'a value' | 'a property name' | '":"' | '","';

export const MAX_MESSAGE_BYTES = 64 * 1_048_576;

/**
 * Splits a stream of lines into JSON documents, or into the elements of top-level arrays. It holds one value at a time
 * and never converts numbers, so 64-bit IDs stay exact.
 */
export class JsonSplitter {
  /** The closing bracket of each open object and array. */
  readonly #open: string[] = [];
  /** The nesting depth of the values to yield. */
  readonly #depth: number;
  #expected: Expected = 'a value';
  #previous = '';
  #text = '';
  #line = 0;

  constructor(unit: 'documents' | 'elements') {
    this.#depth = unit === 'documents' ? 0 : 1;
  }

  /** Whether the input so far ends inside a document. */
  get isIncomplete(): boolean {
    return this.#open.length > 0;
  }

  /** Yields the values that this line completes. Throws CliError at the first invalid token. */
  *push(text: string, line: number): Generator<JsonValueText, void, undefined> {
    for (const token of jsonTokens(text)) {
      const before = this.#open.length;
      if (before < this.#depth && token !== '[') {
        throw new CliError('expected a JSON array; use --input json to send each JSON document as one message');
      }
      this.#accept(token);
      const after = this.#open.length;
      if (Math.min(before, after) < this.#depth || (token === ',' && after === this.#depth)) continue;
      if (this.#text === '') this.#line = line;
      this.#text += token;
      if (this.#text.length > MAX_MESSAGE_BYTES) throw new CliError(`a message exceeds ${MAX_MESSAGE_BYTES} bytes`);
      if (after > this.#depth) continue;
      yield { text: this.#text, line: this.#line };
      this.#text = '';
    }
  }

  #accept(token: string): void {
    const closing = this.#open.at(-1);
    const expected = this.#expected;
    const isEmpty = this.#previous === '{' || this.#previous === '[';
    if (token === closing && (expected === '","' || isEmpty)) {
      this.#open.pop();
      this.#endValue();
    } else if (expected === '","' && token === ',') {
      this.#expected = closing === '}' ? 'a property name' : 'a value';
    } else if (expected === '":"' && token === ':') {
      this.#expected = 'a value';
    } else if (expected === 'a property name' && token.startsWith('"') && isJson(token)) {
      this.#expected = '":"';
    } else if (expected === 'a value' && (token === '{' || token === '[')) {
      this.#open.push(token === '{' ? '}' : ']');
      this.#expected = token === '{' ? 'a property name' : 'a value';
    } else if (expected === 'a value' && isJson(token)) {
      this.#endValue();
    } else {
      throw new CliError(`not valid JSON: ${this.#describe(token)}`);
    }
    this.#previous = token;
  }

  #endValue(): void {
    this.#expected = this.#open.length === 0 ? 'a value' : '","';
  }

  #describe(token: string): string {
    const shown = token.slice(0, 40);
    const closing = this.#open.at(-1);
    if (token === closing && this.#previous === ',') return `trailing comma before ${token}`;
    if (token.startsWith('"') && !isJson(token)) return `unterminated or invalid string ${shown}`;
    if (/^\/[/*]/.test(token)) return 'comments are not allowed';
    return `expected ${this.#expected}${this.#expected === '","' ? ` or "${closing}"` : ''}, found ${shown}`;
  }
}
