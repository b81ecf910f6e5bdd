import { HttpError } from '../core/route.js';

const TEXT_LENGTH_MAX = 1_000;

/** The parameters of a query or the fields of a body. Each accessor responds with 400 to an invalid value. */
export class Inputs {
  readonly #values: Readonly<Record<string, unknown>>;

  constructor(source: unknown) {
    this.#values = source instanceof URLSearchParams ? Object.fromEntries(source) : { ...(Object(source) as object) };
  }

  has(name: string): boolean {
    return this.#values[name] !== undefined;
  }

  optionalText(name: string): string | undefined {
    const value = this.#values[name];
    if (value === undefined || value === '') return undefined;
    if (typeof value === 'string' && value.length <= TEXT_LENGTH_MAX) return value;
    throw new HttpError(400, `${name} must be a string of at most ${TEXT_LENGTH_MAX} characters.`);
  }

  text(name: string): string {
    return this.optionalText(name) ?? missing(name);
  }

  /** Text of any length. The empty string is a value too. */
  optionalContent(name: string): string | undefined {
    const value = this.#values[name];
    if (value === undefined || typeof value === 'string') return value;
    throw new HttpError(400, `${name} must be a string.`);
  }

  content(name: string): string {
    return this.optionalContent(name) ?? missing(name);
  }

  texts(name: string, countMax: number): string[] {
    const value = this.#values[name];
    if (!Array.isArray(value) || value.length === 0 || value.length > countMax)
      throw new HttpError(400, `${name} must be an array of 1 to ${countMax} strings.`);
    const label = `Each item of ${name}`;
    return value.map((item: unknown) => new Inputs({ [label]: item }).text(label));
  }

  object(name: string): object {
    const value = this.#values[name];
    if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value;
    throw new HttpError(400, `${name} must be an object.`);
  }

  optionalInteger(name: string): number | undefined {
    const given = this.#values[name];
    if (given === undefined || given === '') return undefined;
    const value = typeof given === 'string' && /^\d+$/.test(given) ? Number(given) : given;
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
    throw new HttpError(400, `${name} must be a non-negative integer.`);
  }

  integer(name: string): number {
    return this.optionalInteger(name) ?? missing(name);
  }

  optionalChoice<Choice extends string>(name: string, choices: readonly Choice[]): Choice | undefined {
    const value = this.optionalText(name);
    const choice = choices.find((each) => each === value);
    if (choice === value) return choice;
    throw new HttpError(400, `${name} must be one of ${choices.join(', ')}.`);
  }

  choice<Choice extends string>(name: string, choices: readonly Choice[]): Choice {
    return this.optionalChoice(name, choices) ?? missing(name);
  }

  /** Several choices, separated by commas. */
  optionalChoices<Choice extends string>(name: string, choices: readonly Choice[]): Choice[] | undefined {
    const given = this.optionalText(name)?.split(',');
    return given && [...new Set(given)].map((each) => new Inputs({ [name]: each }).choice(name, choices));
  }

  flag(name: string): boolean {
    const value = this.#values[name] ?? false;
    if (value === true || value === 'true' || value === '1') return true;
    if (value === false || value === 'false' || value === '0' || value === '') return false;
    throw new HttpError(400, `${name} must be true or false.`);
  }

  list(name: string): Inputs[] {
    const value = this.#values[name];
    if (Array.isArray(value) && value.length > 0) return value.map((item) => new Inputs(item));
    throw new HttpError(400, `${name} must be an array with at least one item.`);
  }
}

function missing(name: string): never {
  throw new HttpError(400, `${name} is required.`);
}
