/** Lua that returns `maxmemory` and the used bytes. Each is 0 if the user may not run INFO, or the server omits it. */
export const MEMORY_INFO = `
local function memory_info()
  local is_known, may_inspect = pcall(redis.acl_check_cmd, 'INFO', 'memory')
  local memory = is_known and may_inspect and redis.pcall('INFO', 'memory')
  if type(memory) ~= 'string' then return 0, 0 end
  local function bytes(name) return tonumber(string.match(memory, '%s' .. name .. ':(%d+)') or 0) end
  return bytes('maxmemory'), bytes('used_memory')
end`;
