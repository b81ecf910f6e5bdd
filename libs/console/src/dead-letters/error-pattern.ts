import { createHash } from 'node:crypto';
import type { DeadLetter } from '@trunkline/bus';

const CHARACTERS_MAX = 2_000;
const VALUES_SHOWN = 3;
/** UUIDs, hashes and numbers. */
const VALUE = /(\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-f]{16,}\b|\d+)/i;
const BEFORE_CODE = /(?:status|code|errno|error|sqlstate)[\s"':=(#[]*$/i;
/** The statuses of HTTP and SMTP also stand after these, or at the start of a message. */
const BEFORE_STATUS = /(?:^|http(?:\/[\d.]+)?|respon[a-z]+|returned|replied|received|got|with|: |[([])\s*$/i;
const STATUS = /^[45]\d\d$/;
const CONTEXT_CHARACTERS = 20;

/** Alternates between fixed text and values. A status or error code is fixed text, because it tells causes apart. */
function partsOf(text: string): string[] {
  const pieces = text.slice(0, CHARACTERS_MAX).split(VALUE);
  const parts = [pieces[0]!];
  let position = pieces[0]!.length;
  for (let at = 1; at < pieces.length; at += 2) {
    const [value, after] = [pieces[at]!, pieces[at + 1]!];
    const before = text.slice(Math.max(0, position - CONTEXT_CHARACTERS), position);
    const isCode =
      (value.length <= 5 && BEFORE_CODE.test(before)) || (STATUS.test(value) && BEFORE_STATUS.test(before));
    if (isCode) parts[parts.length - 1] += value + after;
    else parts.push(value, after);
    position += value.length + after.length;
  }
  return parts;
}

/** The same for errors that differ only in UUIDs, hashes, and numbers other than codes. */
export function errorGroupId({ code, name, text }: DeadLetter['error']): string {
  const fixed = partsOf(text).filter((_, at) => at % 2 === 0);
  return createHash('sha256')
    .update(JSON.stringify([code, name, fixed]))
    .digest('hex')
    .slice(0, 16);
}

/** Describes all messages of one group, so that a code that was not recognized cannot hide behind another. */
export class ErrorPattern {
  /** For each part, its first few distinct values. */
  readonly #values: string[][] = [];

  add(text: string): void {
    partsOf(text).forEach((part, at) => {
      const values = (this.#values[at] ??= []);
      if (values.length <= VALUES_SHOWN && !values.includes(part)) values.push(part);
    });
  }

  /** Such as `order {…} ended in {503|410}`. */
  toString(): string {
    const describe = (values: string[]): string => (values.length > VALUES_SHOWN ? '{…}' : `{${values.join('|')}}`);
    return this.#values.map((values) => (values.length === 1 ? values[0] : describe(values))).join('');
  }
}
