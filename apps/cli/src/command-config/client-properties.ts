import { hasProviderPlaceholder } from '@trunkline/kernel';
import { type PropertyEntry, parsePropertyEntries, readTextFile } from '@trunkline/platform';
import { UsageError } from '../core/errors.js';

/** A line that has lost its continuation can put a secret in the place of a key, so only such keys are shown. */
const SETTING_NAME =
  /^(acks|retries|(auto|basic|batch|bootstrap|client|compression|config|connections|default|enable|fetch|group|key|linger|max|metadata|reconnect|request|retry|sasl|schema|security|session|socket|ssl|value)(\.[a-z]+)+)$/;

/** The settings of a Kafka client's properties file. It records which ones are read. Its messages quote no secret. */
export class ClientProperties {
  readonly #entries: ReadonlyMap<string, PropertyEntry>;
  readonly #read = new Set<string>();

  private constructor(
    readonly path: string,
    text: string,
  ) {
    this.#entries = new Map(parsePropertyEntries(text).map((entry) => [entry.key, entry]));
    const damaged = [...this.#entries.values()].find(({ key }) => key.includes('\ufffd'));
    if (damaged !== undefined) throw new UsageError(`${path}, line ${damaged.line}: the name ${damaged.problem}`);
  }

  /** The file's comments may be in Latin-1, which is what Kafka assumes. */
  static async read(path: string): Promise<ClientProperties> {
    return new ClientProperties(path, await readTextFile(path, { isLenient: true }));
  }

  /** The value, which may be empty. Throws UsageError if it cannot be read as written. */
  raw(key: string): string | undefined {
    this.#read.add(key);
    const entry = this.#entries.get(key);
    if (entry === undefined) return undefined;
    if (entry.problem !== undefined) throw this.error(key, entry.problem);
    if (this.#entries.has('config.providers') && hasProviderPlaceholder(entry.value)) {
      throw this.error(key, 'uses a config provider, which is not supported; write the value itself');
    }
    return entry.value;
  }

  /** An empty value counts as absent. */
  text(key: string): string | undefined {
    return this.raw(key) || undefined;
  }

  /** The value in upper case, if it is one of `choices`. Throws UsageError otherwise. */
  choice<Choice extends string>(key: string, choices: readonly Choice[]): Choice | undefined {
    const value = this.text(key)?.toUpperCase();
    const found = choices.find((choice) => choice === value);
    if (value === undefined || found !== undefined) return found;
    const got = /^[A-Z][A-Z\d_-]{1,20}$/.test(value) ? `${value} is not supported; it ` : '';
    throw this.error(key, `${got}must be one of ${choices.join(', ')}`);
  }

  error(key: string, problem: string): UsageError {
    const { line, pitfall } = this.#entries.get(key) ?? {};
    const place = line === undefined ? this.path : `${this.path}, line ${line}`;
    return new UsageError(`${place}: ${key} ${problem}${pitfall === undefined ? '' : ` (${pitfall})`}`);
  }

  /** The likely mistakes in the settings that start with `prefix`, for an error that does not name one setting. */
  pitfalls(prefix: string): string {
    return [...this.#entries.values()]
      .filter(({ key, pitfall }) => this.#read.has(key) && key.startsWith(prefix) && pitfall !== undefined)
      .map(({ line, pitfall }) => ` (line ${line}: ${pitfall})`)
      .join('');
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /** The entries that were not read, each by its name or line. */
  unused(): string[] {
    return [...this.#entries.values()]
      .filter(({ key }) => !this.#read.has(key))
      .map(({ key, line }) => (SETTING_NAME.test(key) ? key : `line ${line}`));
  }
}
