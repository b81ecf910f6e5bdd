import { invariant } from '@trunkline/kernel';

/** A top-level function: one line, or indented lines up to `end`. Both script.ts and embed-lua.mjs keep that form. */
const FUNCTION = /^(?:local )?function ([\w.]+)\(.*\n(?:(?: .*\n)+end\n)?/gm;
/** Declares the names that a file shares. */
const DECLARATION = /^local ([\w, ]+)\n(?=do\n)/gm;
/** Defines integer constants. */
const INTEGERS = /^(?:local )?([A-Z_]+(?:, [A-Z_]+)*) = (\d+(?:, \d+)*)\n/gm;
const NAME = /[A-Za-z_]\w*(?:\.\w+)?/g;

type Constants = Readonly<Record<string, string | number | boolean>>;

/**
 * Builds one variant of a script. Redis creates every function of a script again in each call, which takes longer than
 * the rest of a small request. So this removes the lines of the other variant, and the functions that nothing calls then.
 */
export function linkLua(source: string, isFull: boolean, constants: Constants): string {
  const variant = `${source}\n`
    .replaceAll(/^ *--.*\n/gm, '')
    .replaceAll(new RegExp(`^ *if ${isFull ? 'IS_LEAN' : 'IS_FULL'} .* end\n`, 'gm'), '');
  const lua = inlineConstants(variant, { ...constants, IS_FULL: isFull, IS_LEAN: !isFull });
  const used = usedNames(lua);
  return hoistDeclarations(lua.replaceAll(FUNCTION, (definition, name: string) => (used.has(name) ? definition : '')));
}

/** Replaces the given constants, and the integers that the script defines, with their values. */
function inlineConstants(lua: string, constants: Constants): string {
  const values = new Map(Object.entries(constants));
  const rest = lua.replaceAll(INTEGERS, (_, names: string, integers: string) => {
    for (const [at, name] of names.split(', ').entries()) values.set(name, Number(integers.split(', ')[at]));
    return '';
  });
  return rest
    .replaceAll(DECLARATION, (_, list: string) => declare(list.split(', ').filter((name) => !values.has(name))))
    .replaceAll(/\b[A-Z_]{4,}\b/g, (name) => (values.has(name) ? JSON.stringify(values.get(name)) : name));
}

/**
 * Declares the shared names together, the most used ones last. To create a function, Lua searches for each variable that
 * it captures, from the last declared one backwards.
 */
function hoistDeclarations(lua: string): string {
  const declarations = [...lua.matchAll(DECLARATION)];
  const names = declarations.flatMap(([, list = '']) => list.split(', '));
  invariant(new Set(names).size === names.length, 'only one Lua file shares a name');
  const uses = new Map<string, number>();
  const code = lua.replaceAll(DECLARATION, '');
  for (const name of code.match(/\w+/g) ?? []) uses.set(name, (uses.get(name) ?? 0) + 1);
  const sorted = names.filter((name) => uses.has(name)).toSorted((a, b) => uses.get(a)! - uses.get(b)!);
  const at = declarations[0]?.index ?? 0;
  return code.slice(0, at) + declare(sorted) + code.slice(at);
}

function declare(names: readonly string[]): string {
  return names.length === 0 ? '' : `local ${names.join(', ')}\n`;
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
