import { type LinkedModules, LuaLinker } from './lua-linker.js';

/** The text of Lua files by name. Each ends with a `return`. */
export type LuaFiles = Readonly<Record<string, string>>;

/** Modules for Redis, which lacks `require`. A module runs when a call first requires it. */
export class LuaBundle {
  /** The Lua that must precede any use of a module. */
  readonly loader: string;
  readonly #linker: LuaLinker;

  /** `linked` names the modules for {@link LuaLinker}. Every call pays a little for each of their variables. */
  constructor(modules: LuaFiles, linked: LinkedModules) {
    const linker = (this.#linker = new LuaLinker(modules, linked));
    const others = Object.fromEntries(Object.entries(modules).filter(([name]) => !(name in linked)));
    this.loader = `
local __slots, __link, require = { ${'nil, '.repeat(linker.slotCount)}loaded = {} }
${linker.resolveLazyRequires(deferredFunctions(linker.deferred))}
function __link(__slot, result)
  if __slots[__slot] then return result end
${linker.resolveLazyRequires(selectBySlot([...linker.modules.values()]))}
  __slots[__slot] = true
  return result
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

function deferredFunctions(definitions: LuaLinker['deferred']): string {
  if (definitions.length === 0) return '';
  return `local __deferred = setmetatable({}, { __index = function(__deferred, __slot)
${selectBySlot(definitions)}
  return __deferred[__slot]
end })`;
}

/** A binary search among blocks, which are in the order of their slots. */
function selectBySlot(blocks: readonly { readonly slot: number; readonly lua: string }[]): string {
  if (blocks.length <= 1) return blocks[0]?.lua ?? '';
  const middle = blocks.length >> 1;
  const [lower, upper] = [blocks.slice(0, middle), blocks.slice(middle)].map(selectBySlot);
  return `if __slot < ${blocks[middle]!.slot} then\n${lower}\nelse\n${upper}\nend`;
}

/** A Lua module that exports constants. */
export function luaConstants(values: Readonly<Record<string, string | number>>): string {
  const fields = Object.entries(values).map(([name, value]) => `${name} = ${JSON.stringify(value)}`);
  return `return { ${fields.join(', ')} }`;
}
