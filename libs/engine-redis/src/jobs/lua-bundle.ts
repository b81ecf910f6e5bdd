/** The text of Lua files by name. Each ends with a `return`. */
export type LuaFiles = Readonly<Record<string, string>>;

/** Lua that defines `require`, which Redis lacks, for some modules. A module runs when a call first requires it. */
export function luaLoader(modules: LuaFiles): string {
  return `
local require
do
  local loaded = {}
  local function run_module(module_name)
${luaSwitch('module_name', modules)}
  end
  function require(name)
    local exports = loaded[name]
    if exports then return exports end
    exports = run_module(name)
    loaded[name] = exports
    return exports
  end
end
`;
}

/** Lua that runs the file that a variable names. A file is a block: Redis would create a function again in each call. */
export function luaSwitch(variable: string, files: LuaFiles): string {
  const blocks = Object.entries(files).map(([name, lua]) => `if ${variable} == '${name}' then\n${lua}\nend\n`);
  return `${blocks.join('')}error('unknown Lua file ' .. ${variable})`;
}

/** A Lua module that exports constants. */
export function luaConstants(values: Readonly<Record<string, string | number>>): string {
  const fields = Object.entries(values).map(([name, value]) => `${name} = ${JSON.stringify(value)}`);
  return `return { ${fields.join(', ')} }`;
}
