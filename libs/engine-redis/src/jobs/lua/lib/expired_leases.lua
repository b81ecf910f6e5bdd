-- The expired leases that an unfinished job remembers.
-- `extra`: min_lease_ms, and expired, a list with the oldest first. Each has its token, its worker's channel, its claim
-- (see ordering.lua), and the job's started_at until another claim takes the job.
-- `records`: x token, the seq of its job.
local limits = require('limits')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')

local function token_field(token) return struct.pack('>c1d', 'x', token) end

local function remove(job, lease)
  local others = {}
  for _, each in ipairs(job.extra.expired) do
    if each ~= lease then table.insert(others, each) end
  end
  records.set_extra(job, 'expired', others[1] and others)
  pending.fields[token_field(lease.token)] = false
end

local function add(job, token, channel, claim)
  local expired = records.extra_of(job).expired or {}
  table.insert(expired, { token = token, channel = channel, claim = claim, started_at = job.started_at })
  records.set_extra(job, 'expired', expired)
  pending.fields[token_field(token)] = struct.pack('>d', job.seq)
  if #expired > limits.MAX_EXPIRED_LEASES then remove(job, expired[1]) end
end

local function clear(job)
  for _, lease in ipairs(job.extra.expired) do
    remove(job, lease)
  end
end

-- Returns the job and the lease of a token, or nil. A finished job may still list expired leases, which do not count.
local function find(token)
  local seq = storage.get_field(token_field(token))
  local job = seq and records.get_stored(struct.unpack('>d', seq))
  for _, lease in ipairs(job and job.state < states.COMPLETED and records.extra_of(job).expired or {}) do
    if lease.token == token then return job, lease end
  end
  if seq then pending.fields[token_field(token)] = false end
end

-- Call it when a claim takes the job.
local function supersede(job) job.extra.expired[#job.extra.expired].started_at = nil end

-- Returns the job's latest lease if that has expired. A later claim may show only in the job itself, not in the lease.
local function latest(job)
  local expired = records.extra_of(job).expired
  local lease = expired and expired[#expired]
  return lease and job.token == 0 and job.state == states.WAITING and lease.started_at == job.started_at and lease
end

return { add = add, remove = remove, clear = clear, find = find, supersede = supersede, latest = latest }
