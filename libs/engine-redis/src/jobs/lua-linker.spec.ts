import { describe, expect, it } from '@jest/globals';
import { LuaLinker } from './lua-linker.js';

const SOURCES = {
  limits: 'return { MAX = 3, NAME = "x" }',
  counter: `local limits = require('limits')
local count = 0
local function reset() count = limits.MAX end
local function add(job)
  count = count + job.count -- The job's count.
  return { count = count, 'count' }
end
return { add = add, reset = reset }`,
};
const link = () => new LuaLinker(SOURCES, { counter: ['reset'], limits: [] });

describe('LuaLinker', () => {
  it('replaces variables, but not fields, keys or strings of the same name', () => {
    expect(
      link()
        .modules.get('counter')!
        .lua.split(/\s*\n\s*/),
    ).toEqual([
      '__slots[2] = 0',
      '__slots[3] = function(job)',
      '__slots[2] = __slots[2] + job.count',
      "return { count = __slots[2], 'count' }",
      'end',
    ]);
  });

  it('runs a module before the use of its deferred function', () => {
    const linker = link();
    expect(linker.deferred).toEqual([{ slot: 1, lua: '__deferred[1] = function() __slots[2] = 3 end\n' }]);
    expect(linker.rewrite("require('counter').reset()")).toBe('__link(4, __deferred)[1]()');
  });

  it.each([
    ["local counter = require('counter')\ncounter.remove()", 'counter does not export remove'],
    ["return require('counter')", 'only its fields can be used'],
  ])('rejects %j', (lua, message) => {
    expect(() => link().rewrite(lua)).toThrow(message);
  });
});
