import { TrunklineError } from '@trunkline/bus';
import type { MessageHeaders } from '@trunkline/bus/engine';
import { utf8 } from '@trunkline/kernel';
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
    return new Map([...headers].map(([name, value]) => [name, this.#isSecret(name) ? utf8(REDACTED) : value]));
  }
}
