import type { Logger } from '@trunkline/kernel';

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

/** Logs each unknown option once per method and subject. TypeScript does not check the properties of a spread. */
export class UnknownOptionLog<Method extends string> {
  readonly #logged = new Set<string>();

  constructor(
    private readonly logger: Logger,
    private readonly known: Readonly<Record<Method, KnownOptions>>,
  ) {}

  check(method: Method, subject: string, options: object): void {
    const { names } = this.known[method];
    for (const name in options) {
      if (names[name] !== true && Reflect.get(options, name) !== undefined) this.#warn(method, subject, name);
    }
  }

  #warn(method: Method, subject: string, name: string): void {
    const text = `${method} ${subject}: the option ${JSON.stringify(name)} is unknown and ignored`;
    if (this.#logged.has(text) || this.#logged.size >= WARNINGS_MAX) return;
    this.#logged.add(text);
    const { names, advice } = this.known[method];
    const known = Object.keys(names);
    const similar = known.find((each) =>
      [name, `${name}ms`].some((guess) => guess.toLowerCase() === each.toLowerCase()),
    );
    const instead = similar ?? advice?.get(name);
    this.logger.warn(`${text}; ${instead === undefined ? `the options are ${known.join(', ')}` : `use ${instead}`}`);
  }
}
