import { describe, expect, it } from '@jest/globals';
import { LUA_MODULES } from './lua-modules.js';
import { SCRIPTS } from './lua.generated.js';

// luacheck sees one file at a time, and Lua reads a field that a module lacks as nil.

const withoutComments = (lua: string) => lua.replaceAll(/--.*/g, '');
const FILES = Object.entries({ ...LUA_MODULES, ...SCRIPTS }).map(([name, lua]) => ({
  name,
  lua: withoutComments(lua),
}));
const importsOf = (lua: string) => [...lua.matchAll(/^local (\w+) = require\('([\w.]+)'\)$/gm)];

function isExported(module: string, field: string) {
  if (module === 'lib.features') return `features.${field}` in LUA_MODULES;
  const lua = withoutComments(LUA_MODULES[module] ?? '');
  const returned = lua.split(/^return /m).at(-1)!;
  if (returned.startsWith('{')) return returned.includes(` ${field} = `);
  return new RegExp(`^(function )?${returned.trim()}\\.${field}\\b`, 'm').test(lua);
}

function fieldsUsedBy(lua: string) {
  const pairs = (pattern: RegExp) => [...lua.matchAll(pattern)].map(([, module, field]) => [module!, field!] as const);
  return [
    ...pairs(/require\('([\w.]+)'\)\.(\w+)/g),
    ...pairs(/\b(features\.\w+)\.(\w+)/g),
    ...importsOf(lua).flatMap(([, alias, module]) =>
      pairs(new RegExp(`(?<![\\w.])(${alias})\\.(\\w+)`, 'g')).map(([, field]) => [module!, field] as const),
    ),
  ];
}

describe('the Lua modules of the job store', () => {
  it('use only what other modules export', () => {
    const uses = FILES.flatMap(({ name, lua }) =>
      fieldsUsedBy(lua).map(([module, field]) => ({ name, module, field })),
    );
    expect(uses.length).toBeGreaterThan(500);
    expect(uses.filter(({ module, field }) => !isExported(module, field))).toEqual([]);
  });

  it('require no module that requires them while it loads', () => {
    const checked = new Set<string>();
    const visit = (name: string, path: readonly string[]) => {
      expect(path).not.toContain(name);
      if (checked.has(name)) return;
      for (const [, module] of LUA_MODULES[name]!.matchAll(/^local \w+ = require\('([\w.]+)'/gm)) {
        visit(module!, [...path, name]);
      }
      checked.add(name);
    };
    for (const name of Object.keys(LUA_MODULES)) visit(name, []);
  });
});
