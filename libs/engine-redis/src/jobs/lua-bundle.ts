import { LuaLinker } from './lua-linker.js';

/** The text of Lua files by name. Each ends with a `return`. */
export type LuaFiles = Readonly<Record<string, string>>;

/** Modules for Redis, which lacks `require`. A module runs when a call first requires it. */
export class LuaBundle {
  /** The Lua that must precede any use of a module. */
  readonly loader: string;
  readonly #linker: LuaLinker;

  /** `linked` names the modules for {@link LuaLinker}. Every call pays a little for each of their variables. */
  constructor(modules: LuaFiles, linked: readonly string[]) {
    const linker = (this.#linker = new LuaLinker(Object.fromEntries(linked.map((name) => [name, modules[name]!]))));
    const others = Object.fromEntries(Object.entries(modules).filter(([name]) => !linked.includes(name)));
    this.loader = `
local __slots, __link, require = { ${'nil, '.repeat(linker.slotCount)}loaded = {} }
function __link(module_slot)
  if __slots[module_slot] then return __slots end
${linker.resolveLazyRequires(selectBySlot([...linker.modules.values()]))}
  __slots[module_slot] = true
  return __slots
end
local function run_module(module_name)
${this.select('module_name', others)}
end
function require(name)
  local exports = __slots.loaded[name]
  if exports then return exports end
  exports = run_module(name)
  __slots.loaded[name] = exports
  return exports
end
`;
  }

  /** Prepares a file that uses the modules. */
  file(lua: string): string {
    return this.#linker.rewrite(lua);
  }

  /** Lua that runs the file that a variable names. A file is a block: Redis would create a function again in each call. */
  select(variable: string, files: LuaFiles): string {
    const blocks = Object.entries(files).map(
      ([name, lua]) => `if ${variable} == '${name}' then\n${this.file(lua)}\nend\n`,
    );
    return `${blocks.join('')}error('unknown Lua file ' .. ${variable})`;
  }
}

/** A binary search among modules, which are in the order of their slots. */
function selectBySlot(modules: readonly { readonly slot: number; readonly lua: string }[]): string {
  if (modules.length <= 1) return modules[0]?.lua ?? '';
  const middle = modules.length >> 1;
  const [lower, upper] = [modules.slice(0, middle), modules.slice(middle)].map(selectBySlot);
  return `if module_slot < ${modules[middle]!.slot} then\n${lower}\nelse\n${upper}\nend`;
}

/** A Lua module that exports constants. */
export function luaConstants(values: Readonly<Record<string, string | number>>): string {
  const fields = Object.entries(values).map(([name, value]) => `${name} = ${JSON.stringify(value)}`);
  return `return { ${fields.join(', ')} }`;
}
