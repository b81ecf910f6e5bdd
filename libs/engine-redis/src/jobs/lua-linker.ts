/** A string, a comment, a bracket, or a name with its first field. Names that are fields themselves do not match. */
const TOKEN = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|--.*|[{}()]|(?<![\w.:])([A-Za-z_]\w*)(?:\.(\w+))?/g;
const LITERAL = /^(?:\d+|'[^']*'|"[^"]*")$/;
const SLOT = /^__(?:slots|deferred)\[\d+\]$/;

/** The modules to link. Each lists its functions that few calls use, which are then created on first use. */
export type LinkedModules = Readonly<Record<string, readonly string[]>>;

interface LinkedModule {
  /** The slot that is true once it has run. */
  readonly slot: number;
  /** Empty if it has only constants. */
  readonly lua: string;
  /** The slot or literal of each export. */
  readonly exports: ReadonlyMap<string, string>;
  /** The linked modules that have run when it has. */
  readonly loaded: ReadonlySet<LinkedModule>;
}

interface FileScope {
  /** What replaces each top-level name that has been declared so far. */
  readonly names: Map<string, string | LinkedModule>;
  readonly loaded: Set<LinkedModule>;
}

/**
 * Makes modules cheap to run again, as Redis does in every call. Their top-level variables become elements of the array
 * `__slots`, and their constants become literals, so a call allocates no upvalues and export tables for them.
 *
 * It relies on the format of the files: top-level statements start in the first column, and luacheck rejects shadowing.
 * A linked module ends with `return { name = value, ... }`, and other files use only its fields.
 */
export class LuaLinker {
  readonly modules = new Map<string, LinkedModule>();
  /** The statements that fill the table `__deferred`. */
  readonly deferred: { readonly slot: number; readonly lua: string }[] = [];
  slotCount = 0;

  constructor(
    private readonly sources: Readonly<Record<string, string>>,
    private readonly linked: LinkedModules,
  ) {
    for (const name of Object.keys(linked)) this.#link(name);
  }

  /** Rewrites the references to linked modules in any other file. */
  rewrite(lua: string): string {
    return this.resolveLazyRequires(this.#rewrite(lua, { names: new Map(), loaded: new Set() }));
  }

  /** Rewrites `require('module').field` inside functions, which may refer to a module that is linked later. */
  resolveLazyRequires(lua: string): string {
    return lua.replaceAll(/require\('([\w.]+)'\)(?:\.(\w+))?/g, (text, name: string, field?: string) => {
      const module = this.modules.get(name);
      return module ? exportOf(module, name, field).replace(/^__\w+/, `__link(${module.slot}, $&)`) : text;
    });
  }

  #link(name: string): LinkedModule | undefined {
    const source = this.linked[name] && this.sources[name];
    if (source === undefined || this.modules.has(name)) return this.modules.get(name);
    const [, body, fields] = /^([^]*)^return \{([^]*)\}\s*$/m.exec(source) ?? [];
    if (body === undefined) throw new Error(`the Lua module ${name} must end with a table of its exports`);
    const scope: FileScope = { names: new Map(), loaded: new Set() };
    const exports = new Map<string, string>();
    let lua = this.#rewrite(body, scope, this.linked[name]);
    for (const field of rename(`{${fields}}`, scope)
      .slice(1, -1)
      .split(/,\s*(?=\w+ = |$)/)
      .filter(Boolean)) {
      const [, key = '', value = ''] = /^\s*(\w+) = ([^]*?)\s*$/.exec(field)!;
      const target = isAlias(value) ? value : this.#newSlot();
      exports.set(key, target);
      if (target !== value) lua += `${target} = ${value}\n`;
    }
    const module = { slot: ++this.slotCount, lua: lua.trim(), exports, loaded: scope.loaded };
    this.modules.set(name, module);
    return module;
  }

  /** `deferred` is given for a linked module. */
  #rewrite(lua: string, scope: FileScope, deferred?: readonly string[]): string {
    const rewrite = (text: string): string =>
      this.#import(text, scope) ??
      inline(text, scope) ??
      this.#defer(text, scope, deferred) ??
      rename(deferred ? this.#declare(text, scope) : text, scope);
    return lua
      .split(/^(?=local )/m)
      .map(rewrite)
      .join('');
  }

  /** Handles text that starts with the import of a linked module, or of one of its fields. */
  #import(text: string, scope: FileScope): string | undefined {
    const [line = '', alias = '', name = '', field] =
      /^local (\w+) = require\('([\w.]+)'\)(?:\.(\w+))?\n/.exec(text) ?? [];
    const module = this.#link(name);
    if (module === undefined) return undefined;
    const isLoaded = module.lua === '' || scope.loaded.has(module);
    for (const each of [module, ...module.loaded]) scope.loaded.add(each);
    scope.names.set(alias, field === undefined ? module : exportOf(module, name, field));
    const load = isLoaded ? '' : `if not __slots[${module.slot}] then __link(${module.slot}) end\n`;
    return load + rename(text.slice(line.length), scope);
  }

  /** Handles text that starts with one of these functions. */
  #defer(text: string, scope: FileScope, names: readonly string[] = []): string | undefined {
    const [definition = '', name = '', rest] = /^local function (\w+)(.* end\n|[^]*?\nend\n)/.exec(text) ?? [];
    if (!names.includes(name)) return undefined;
    const slot = this.deferred.length + 1;
    scope.names.set(name, `__deferred[${slot}]`);
    this.deferred.push({ slot, lua: rename(`${name} = function${rest}`, scope) });
    return rename(text.slice(definition.length), scope);
  }

  /** Turns a declaration into an assignment to new slots. */
  #declare(text: string, scope: FileScope): string {
    return text.replace(/^local (function )?(\w+(?:, \w+)*)( =)?/, (_, keyword, names: string, assignment) => {
      for (const name of names.split(', ')) scope.names.set(name, this.#newSlot());
      if (keyword !== undefined) return `${names} = function`;
      return assignment === undefined ? '' : `${names} =`;
    });
  }

  #newSlot(): string {
    return `__slots[${++this.slotCount}]`;
  }
}

/** Handles text that starts by declaring constants, or a name for an export of a linked module. */
function inline(text: string, scope: FileScope): string | undefined {
  const match = /^local ([A-Z_, ]+) = (.*)\n(?! )/.exec(text) ?? /^local (\w+) = (\w+\.\w+)\n(?! )/.exec(text);
  if (match === null) return undefined;
  const [names, values] = [match[1]!.split(', '), rename(match[2]!, scope).split(', ')];
  if (names.length !== values.length || !values.every(isAlias)) return undefined;
  for (const [at, name] of names.entries()) scope.names.set(name, values[at]!);
  return rename(text.slice(match[0].length), scope);
}

/** Replaces the names of a scope, except where they are keys of a table, and removes comments. */
function rename(lua: string, { names }: FileScope): string {
  const brackets: string[] = [];
  return lua.replaceAll(TOKEN, (token, name: string | undefined, field: string | undefined, at: number) => {
    if (token === '{' || token === '(') brackets.push(token);
    if (token === '}' || token === ')') brackets.pop();
    if (name === undefined) return token.startsWith('--') ? '' : token;
    const target = names.get(name);
    if (target === undefined || (brackets.at(-1) === '{' && lua.startsWith(' = ', at + name.length))) return token;
    return typeof target === 'string' ? target + token.slice(name.length) : exportOf(target, name, field);
  });
}

function exportOf(module: LinkedModule, name: string, field: string | undefined): string {
  if (field === undefined) throw new Error(`the Lua module ${name} is linked, so only its fields can be used`);
  const target = module.exports.get(field);
  if (target === undefined) throw new Error(`the Lua module ${name} does not export ${field}`);
  return target;
}

function isAlias(value: string): boolean {
  return LITERAL.test(value) || SLOT.test(value);
}
