import { TrunklineError } from '@trunkline/bus';
import type { MessageHeaders } from '@trunkline/bus/engine';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { maskFields, normalName } from './mask-fields.js';

const REDACTED = '[redacted]';

/** Removes the values of the fields and headers that the option `redact` names. */
export class Redaction {
  readonly #isSecret: (name: string) => boolean;

  private constructor(names: readonly string[]) {
    const secret = new Set(names.map(normalName));
    this.#isSecret = (name) => secret.has(normalName(name));
  }

  /** Undefined if nothing is redacted. Throws `MISUSE` for anything but a list of names. */
  static of(names: unknown = []): Redaction | undefined {
    if (Array.isArray(names) && names.every((name) => typeof name === 'string' && /^[^,*]+$/.test(name)))
      return names.length === 0 ? undefined : new Redaction(names);
    const expected = 'a list of field and header names, without commas or wildcards';
    throw new TrunklineError('MISUSE', `redact must be ${expected}, got ${JSON.stringify(names)}`);
  }

  json(text: string): string {
    return maskFields(text, this.#isSecret, REDACTED);
  }

  value(value: unknown): unknown {
    return value === undefined ? undefined : JSON.parse(this.json(JSON.stringify(value)));
  }

  headers(headers: MessageHeaders): MessageHeaders {
    return new Map([...headers].map(([name, value]) => [name, this.#header(name, value)]));
  }

  /** A header may hold JSON, such as the body of an error or the transport's envelope. */
  #header(name: string, value: Uint8Array): Uint8Array {
    if (this.#isSecret(name)) return utf8(REDACTED);
    const text = fromUtf8(value);
    const redacted = this.json(text);
    return redacted === text ? value : utf8(redacted);
  }
}
