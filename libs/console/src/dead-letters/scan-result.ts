import type { DeadLetter } from '@trunkline/bus';
import { jobOptionsOf } from '@trunkline/bus/engine';
import { DEFAULT_MAX_REDRIVES } from '@trunkline/bus/internal';
import type { MessageSummary } from '../payloads/api-types.js';
import type { DeadLetterRow, DeadLetterScan, ErrorGroup } from './api-types.js';
import { ErrorPattern, errorGroupId } from './error-pattern.js';
import { matchesSearch, statusOf } from './matching.js';

const ERROR_GROUPS_MAX = 2_000;
const ERROR_GROUPS_SHOWN = 100;
const LETTERS_SHOWN = 200;
const DESTINATIONS_SHOWN = 10;
const TEXT_LENGTH_MAX = 300;

export interface ScanFilter {
  readonly error: string | undefined;
  readonly q: string | undefined;
  readonly tenant?: string | undefined;
  /** Includes the dead letters that were redriven or discarded. */
  readonly includesResolved: boolean;
}

type Findings = Omit<DeadLetterScan, 'isDone' | 'progress' | 'selection'>;

/** Accumulates what a scan finds, in bounded memory. */
export class ScanResult {
  newestAtMs = 0;
  readonly #errors = new Map<string, Omit<ErrorGroup, 'pattern'> & { readonly pattern: ErrorPattern }>();
  readonly #destinations = new Set<string>();
  readonly #counts = { matched: 0, open: 0, redrivable: 0, overLimit: 0, truncated: 0 };
  #letters: DeadLetterRow[] = [];
  #found = 0;

  constructor(private readonly filter: ScanFilter) {}

  add(letter: DeadLetter, summarize: () => MessageSummary): void {
    const { filter } = this;
    if ((letter.isRedriven && !filter.includesResolved) || !matchesSearch(letter, filter)) return;
    const id = errorGroupId(letter.error);
    const text = letter.error.text.slice(0, TEXT_LENGTH_MAX);
    this.#group(id, text, letter);
    if (filter.error !== undefined && filter.error !== id) return;
    const { attempts, redrives } = letter;
    const { tenant } = jobOptionsOf(letter.headers);
    this.#letters.push({ message: summarize(), status: statusOf(letter), tenant, error: text, attempts, redrives });
    if (this.#letters.length === 2 * LETTERS_SHOWN) this.#letters = this.#letters.slice(LETTERS_SHOWN);
    this.#counts.matched += 1;
    if (!letter.isRedriven) this.#countOpen(letter);
  }

  findings(): Findings {
    const errors = [...this.#errors.values()]
      .sort((a, b) => b.count - a.count)
      .filter(({ id }, rank) => rank < ERROR_GROUPS_SHOWN || id === this.filter.error)
      .map((group) => ({ ...group, pattern: group.pattern.toString() }));
    return {
      ...this.#counts,
      errors,
      ungrouped: errors.reduce((rest, { count }) => rest - count, this.#found),
      letters: this.#letters.slice(-LETTERS_SHOWN).reverse(),
      maxRedrives: DEFAULT_MAX_REDRIVES,
      destinations: [...this.#destinations],
    };
  }

  #group(id: string, text: string, { error, diedAtMs }: DeadLetter): void {
    this.#found += 1;
    const known = this.#errors.get(id);
    if (known === undefined && this.#errors.size >= ERROR_GROUPS_MAX && id !== this.filter.error) return;
    const [code, name] = [error.code.slice(0, TEXT_LENGTH_MAX), error.name.slice(0, TEXT_LENGTH_MAX)];
    const { count = 0, firstAtMs = diedAtMs, pattern = new ErrorPattern() } = known ?? {};
    pattern.add(error.text);
    this.#errors.set(id, { id, code, name, text, pattern, count: count + 1, firstAtMs, lastAtMs: diedAtMs });
  }

  #countOpen({ diedAtMs, truncatedFromBytes, redrives, origin }: DeadLetter): void {
    const counts = this.#counts;
    counts.open += 1;
    this.newestAtMs = Math.max(this.newestAtMs, diedAtMs);
    if (truncatedFromBytes !== undefined) counts.truncated += 1;
    else if (redrives >= DEFAULT_MAX_REDRIVES) counts.overLimit += 1;
    else counts.redrivable += 1;
    if (this.#destinations.size < DESTINATIONS_SHOWN) this.#destinations.add(origin.channel.slice(0, TEXT_LENGTH_MAX));
  }
}
