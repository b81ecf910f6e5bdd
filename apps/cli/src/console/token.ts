import { readTextFile } from '@trunkline/platform';
import { CliError } from '../core/errors.js';

const VARIABLE = 'TRUNKLINE_CONSOLE_TOKEN';

export async function tokenFromFile(path: string): Promise<string> {
  return checked((await readTextFile(path)).trim(), path);
}

export function tokenFromEnvironment(env: Readonly<Record<string, string | undefined>>): string | undefined {
  const token = env[VARIABLE]?.trim();
  return token ? checked(token, VARIABLE) : undefined;
}

function checked(token: string, source: string): string {
  const defect = defectOf(token);
  if (defect === undefined) return token;
  const expected = 'expected only the token, as 16 to 512 ASCII characters without spaces';
  throw new CliError(`${source}: the token ${defect}; ${expected}, such as the output of "openssl rand -hex 24"`);
}

/** The description never quotes the token, because errors end up in logs. */
function defectOf(token: string): string | undefined {
  if (token === '') return 'is empty';
  if (token.includes('\n')) return 'has several lines';
  // These two are valid tokens, but not the ones that the user means.
  if (token.startsWith(`${VARIABLE}=`)) return 'is a variable assignment';
  if (/^(["']).*\1$/.test(token)) return 'is in quotes';
  const invalid = token.search(/[^\x21-\x7e]/);
  if (invalid !== -1) return `has a space or a non-ASCII character at position ${invalid + 1}`;
  return token.length < 16 || token.length > 512 ? `has ${token.length} characters` : undefined;
}
