/** A top-level function: one line, or indented lines up to `end`. Both script.ts and embed-lua.mjs keep that form. */
const FUNCTION = /^(?:local )?function ([\w.]+)\(.*\n(?:(?: .*\n)+end\n)?/gm;
/** Declares the names that a file shares. */
const DECLARATION = /^local ([\w, ]+)\n(?=do\n)/gm;
const NAME = /[A-Za-z_]\w*(?:\.\w+)?/g;

/**
 * Builds one variant of a script. Redis creates every function of a script again in each call, which takes longer than
 * the rest of a small request. So this removes the lines of the other variant, and the functions that nothing calls then.
 */
export function linkLua(source: string, isFull: boolean, constants: Readonly<Record<string, string | number>>): string {
  const values: Readonly<Record<string, unknown>> = { ...constants, IS_FULL: isFull, IS_LEAN: !isFull };
  const lua = `${source}\n`
    .replaceAll(/^ *--.*\n/gm, '')
    .replaceAll(new RegExp(`^ *if ${isFull ? 'IS_LEAN' : 'IS_FULL'} .* end\n`, 'gm'), '')
    .replaceAll(/\b[A-Z_]{6,}\b/g, (name) => (name in values ? JSON.stringify(values[name]) : name));
  const used = usedNames(lua);
  return lua
    .replaceAll(FUNCTION, (definition, name: string) => (used.has(name) ? definition : ''))
    .replaceAll(DECLARATION, (_, list: string) => {
      const names = list.split(', ').filter((name) => used.has(name));
      return names.length === 0 ? '' : `local ${names.join(', ')}\n`;
    });
}

/** The names that the top-level statements mention, directly or through the functions that they mention. */
function usedNames(lua: string): Set<string> {
  const definitions = new Map<string, string>();
  for (const [definition, name = ''] of lua.matchAll(FUNCTION)) {
    definitions.set(name, (definitions.get(name) ?? '') + definition);
  }
  const used = new Set<string>();
  const visit = (code: string): void => {
    for (const name of (code.match(NAME) ?? []).flatMap((each) => [each, each.split('.')[0]!])) {
      if (used.has(name)) continue;
      used.add(name);
      visit(definitions.get(name) ?? '');
    }
  };
  visit(lua.replaceAll(DECLARATION, '').replaceAll(FUNCTION, ''));
  return used;
}
