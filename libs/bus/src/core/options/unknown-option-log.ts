import type { Logger } from '@trunkline/kernel';
import type { RetryPolicy } from './retry.js';

/** The compiler checks that such a record names every option. */
export type Names<Options> = Readonly<Record<keyof Options, true>>;

/** The options of one method. */
export interface KnownOptions {
  readonly names: Readonly<Record<string, true>>;
  /** What to use for the options of other libraries. */
  readonly advice?: ReadonlyMap<string, string>;
}

/** Option names may come from data, so the number of warnings is limited. */
const WARNINGS_MAX = 1_000;
const RETRY: Names<RetryPolicy> = { attempts: true, backoff: true, never: true };

/** Logs each unknown option once per method and subject. TypeScript does not check the properties of a spread. */
export class UnknownOptionLog<Method extends string> {
  readonly #logged = new Set<string>();

  constructor(
    private readonly logger: Logger,
    private readonly known: Readonly<Record<Method, KnownOptions>>,
  ) {}

  check(method: Method, subject: string, options: object): void {
    for (const text of unknownOptionWarnings(`${method} ${subject}`, options, this.known[method])) {
      if (this.#logged.has(text) || this.#logged.size >= WARNINGS_MAX) continue;
      this.#logged.add(text);
      this.logger.warn(text);
    }
  }
}

/** One warning for each unknown option, including those inside `retry`. */
export function unknownOptionWarnings(subject: string, options: object, known: KnownOptions): string[] {
  const warnings: string[] = [];
  for (const name in options) {
    const value: unknown = Reflect.get(options, name);
    if (value === undefined) continue;
    if (known.names[name] !== true) {
      warnings.push(`${subject}: the option ${JSON.stringify(name)} is unknown and ignored; ${adviceFor(name, known)}`);
    } else if (name === 'retry') {
      warnings.push(...retryWarnings(subject, value));
    }
  }
  return warnings;
}

export function retryWarnings(subject: string, retry: unknown): string[] {
  if (retry === undefined || retry === null) return [];
  if (typeof retry === 'object') return unknownOptionWarnings(`${subject}: retry`, retry, { names: RETRY });
  return [`${subject}: retry is a ${typeof retry} and is ignored; use an object such as { attempts: 3 }`];
}

function adviceFor(name: string, { names, advice }: KnownOptions): string {
  const known = Object.keys(names);
  const similar = known.find((each) => [name, `${name}ms`].some((guess) => guess.toLowerCase() === each.toLowerCase()));
  const instead = similar ?? advice?.get(name);
  return instead === undefined ? `the options are ${known.join(', ')}` : `use ${instead}`;
}
