-- Finds a dropped job whose sender may be about to request its result.
-- `extra`: keeps_outcome. `records`: O id, the seq of the latest such job while it stays readable.
local pending = require('lib.pending')
local records = require('lib.records')
local storage = require('lib.storage')

local outcomes = {}

function outcomes.expect(job)
  records.set_extra(job, 'keeps_outcome', true)
  job.extra.is_awaited = true
end

function outcomes.keep(job)
  if job.id ~= '' then pending.fields['O' .. job.id] = struct.pack('>d', job.seq) end
end

function outcomes.kept_seq(id)
  local seq = storage.get_field('O' .. id)
  return seq and struct.unpack('>d', seq) or 0
end

function outcomes.release(job)
  if outcomes.kept_seq(job.id) == job.seq then pending.fields['O' .. job.id] = false end
end

return outcomes
