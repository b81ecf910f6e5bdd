-- The counters of the features, which are stored as `state.extension` once one is used. Each feature lists its own.

local state = require('lib.partition').state

local counters = state.extension
  or state.dormant and cmsgpack.unpack(state.dormant)
  or {
    internal_jobs = 0,
    internal_leases = 0,
    named_jobs = 0,
    pass = 0,
    unnamed_pass = 0,
    with_settings = 0,
    rate_epoch = 0,
    idle_sets = 0,
  }

-- From now on, the core passes its events on to hooks.lua.
local function use()
  state.extension, state.dormant = counters, nil
end

-- Undoes `use`, if that was only for the retention of failed jobs. See lib/partition.lua.
local function make_dormant()
  state.extension, state.dormant = nil, counters.failed and cmsgpack.pack(counters, true)
end

-- A limit's wait counts from now, so a step of the clock must be noticed: see clock_steps.lua.
local function note_wait()
  use()
  counters.paced_at = math.max(counters.paced_at or 0, require('lib.storage').now)
end

-- Sets a field of a table that may not exist yet.
local function with(values, name, value)
  values = values or {}
  values[name] = value
  return values
end

return { counters = counters, use = use, make_dormant = make_dormant, note_wait = note_wait, with = with }
