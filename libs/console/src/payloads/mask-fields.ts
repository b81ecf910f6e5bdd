// The page bundles this file, so it must not import anything.

/** A string, which may lack its end; a punctuation mark; or a number or literal. */
const TOKEN = /"[^"\\]*(?:\\[^][^"\\]*)*"?|[{}[\],:]|[^{}[\],:"\s]+/g;

/**
 * Replaces the values of some fields of a JSON text, at any depth, with the string `mask`. The rest stays as it was
 * written. The text may be cut off anywhere.
 */
export function maskFields(json: string, isSecret: (name: string) => boolean, mask: string): string {
  const tokens = json.matchAll(TOKEN);
  let [result, copied, previous] = ['', 0, ''];
  for (const [token] of tokens) {
    const isWanted = token === ':' && previous.startsWith('"') && isSecret(nameOf(previous));
    previous = token;
    const first = isWanted ? tokens.next().value : undefined;
    if (first === undefined) continue;
    result += json.slice(copied, first.index) + JSON.stringify(mask);
    copied = endOfValue(first, tokens) ?? json.length;
  }
  return result + json.slice(copied);
}

function nameOf(quoted: string): string {
  try {
    return JSON.parse(quoted) as string;
  } catch {
    return quoted;
  }
}

/** Consumes the value that starts with `first`. Undefined if the text ends within it. */
function endOfValue(first: RegExpExecArray, rest: Iterator<RegExpExecArray, undefined>): number | undefined {
  let depth = 0;
  for (let match: RegExpExecArray | undefined = first; match !== undefined; match = rest.next().value) {
    const [token] = match;
    if (token === '{' || token === '[') depth += 1;
    if (token === '}' || token === ']') depth -= 1;
    if (depth <= 0) return match.index + token.length;
  }
  return undefined;
}

/** The form in which names are compared, so that `api_key`, `API-Key` and `apiKey` are the same. */
export function normalName(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}
