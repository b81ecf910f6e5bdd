import { ConfigFault, type ConfigProblem } from '@trunkline/broker';
import { TextFileError, parsePropertyEntries, readTextFileSync } from '@trunkline/platform';

/** The entries of a properties file. If a key occurs twice, the last one counts. */
export interface Properties {
  readonly values: ReadonlyMap<string, string>;
  /** The line on which each key's entry starts. */
  readonly lines: ReadonlyMap<string, number>;
  /** Entries that are not valid syntax. They are not in `values`. */
  readonly problems: readonly ConfigProblem[];
  /** Entries that are valid but unlikely to mean what their author intended. */
  readonly warnings: readonly string[];
  /** By key: the likely cause, should the value turn out to be invalid. */
  readonly hints: ReadonlyMap<string, string>;
}

/** Free-text settings: a mistake in any other value fails its validation. */
const FREE_TEXT = /^(log\.dirs?|data\.dir|metadata\.log\.dir|broker\.rack)$/;

/**
 * Reads a properties file. Its comments may be in Latin-1, which is what Kafka assumes.
 *
 * @throws {ConfigFault} if the file cannot be read as text.
 */
export function readProperties(path: string): Properties {
  try {
    return parseProperties(readTextFileSync(path, { isLenient: true }), path);
  } catch (error) {
    throw error instanceof TextFileError ? new ConfigFault('config', error.message) : error;
  }
}

/** Parses the text of a properties file, with LF line endings. */
export function parseProperties(text: string, file: string): Properties {
  const values = new Map<string, string>();
  const lines = new Map<string, number>();
  const problems: ConfigProblem[] = [];
  const warnings: string[] = [];
  const hints = new Map<string, string>();
  for (const { key, value, line, problem, pitfall } of parsePropertyEntries(text)) {
    if (problem !== undefined) {
      problems.push({ key, message: `${file}, line ${line}: ${key} ${problem}` });
      continue;
    }
    values.set(key, value);
    lines.set(key, line);
    if (pitfall === undefined) hints.delete(key);
    else hints.set(key, pitfall);
    if (pitfall !== undefined && FREE_TEXT.test(key)) {
      warnings.push(`${file}, line ${line}: ${key} is read as ${JSON.stringify(value)}: ${pitfall}`);
    }
  }
  if (values.size === 0) warnings.push(`${file} contains no settings`);
  return { values, lines, problems, warnings, hints };
}
