-- The named tenants: their counts, their limits, and the index of those that may get a lease. Their jobs form no spans.
--
-- `ext`: named_jobs (unfinished), pass, with_settings, defaults, defaults_held_until (the end of their last renewal),
--   defaults_removed (they end then), rate_epoch (scripts from before format version 11 raise it to end all waits),
--   review_after (tenants after this member still have the earlier defaults), and for the unnamed tenant unnamed_pass,
--   unnamed_purged_token and unnamed_leases (absent until there has been a named one).
-- `extra`: is_ready, is_waiter, slowed_start (the started_at of an attempt that ended with `SlowTenant`).
-- `records`: T name                          a tenant
-- `index`:   T name                          a tenant that has jobs, leases or settings
--            u length name lane turn seq     its job that can start
--            q lane load pass name           an eligible tenant with such a job in that lane
--            z time name                     a tenant that time changes then
--
-- A tenant is a list, which Lua creates faster than a table with named fields. It has the count of each unfinished state
-- at that state's index, and then:
--   LEASES, PASS, PURGED_TOKEN
--   NEXT_AT          the next time that its rate permits
--   TIMER            the time of its z member, or 0
--   IS_KNOWN         1 if it has a T member
--   RANK             the load and pass in its q members, or '' if it has none
--   NAME
--   LANES            the number of its ready jobs, by lane
--   SETTINGS         false, or concurrency, rate (count and ms), weight, is_paused and held_until
--   WAS_CONFIGURED   whether its record has settings
--   NEW_LANES        false, or the set of the lanes that its record lacks
--   WAITERS          its leased jobs that wait in their worker for a permit; stored in the upper bits of IS_KNOWN
local extension = require('features.extension')
local events = require('lib.events')
local lease_pages = require('lib.lease_pages')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local storage = require('lib.storage')
local limits = require('limits')

local ext = extension.counters
local now = storage.now
local state = require('lib.partition').state

local tenants = {}

local TENANT_FORMAT = '>I4I4I4I4I4dddddBBc0'
local LEASES, PASS, PURGED_TOKEN, NEXT_AT, TIMER, IS_KNOWN, RANK = 5, 6, 7, 8, 9, 10, 11
local NAME, LANES, SETTINGS, WAS_CONFIGURED, NEW_LANES, WAITERS = 12, 13, 14, 15, 16, 17
local MAX_STORED_WAITERS = 127
local MAX_FIRSTS = 100
local NO_SETTINGS = {}

-- The tenants that this step has read, by name and in order. All of them are written, and in that order Redis changes
-- neighbouring members of the index.
local open_tenants, open_order = {}, {}
-- The arguments of HSET, ZADD and ZREM. Each field and member changes once, so they bypass `pending`.
local set_fields, added_members, removed_members
-- Many tenants have the same settings, so they share one table, which must not change.
local settings_by_bytes, bytes_by_settings = {}, {}

local function count_unnamed_leases()
  local count = 0
  for _, member in ipairs(storage.first_members('e', -1)) do
    lease_pages.leased_seq(storage.last_number(member) * lease_pages.PAGE)
  end
  for _ in pairs(lease_pages.lease_seqs) do
    count = count + 1
  end
  return count - ext.internal_leases
end

local function decode_settings(bytes)
  local settings = settings_by_bytes[bytes]
  if settings == nil then
    settings = cmsgpack.unpack(bytes)
    settings_by_bytes[bytes], bytes_by_settings[settings] = settings, bytes
  end
  return settings
end

-- Reads the tenants whose names start at a position in some members.
function tenants.prefetch(members, name_at)
  local fields = {}
  for at = 1, #members do
    fields[at] = 'T' .. string.sub(members[at], name_at)
  end
  storage.prefetch_fields(fields)
end

function tenants.decode(name)
  local stored = storage.get_field('T' .. name)
  if not stored then return { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, '', name, {}, false, false, false, 0 } end
  local delayed, waiting, running, retrying, leases, pass, purged_token, next_at, rate_epoch, timer, flags, rank, at =
    struct.unpack(TENANT_FORMAT, stored)
  local offset, lanes = cmsgpack.unpack_one(stored, at - 1)
  local settings = decode_settings(string.sub(stored, offset + 1))
  return {
    delayed,
    waiting,
    running,
    retrying,
    leases,
    pass,
    purged_token,
    rate_epoch == ext.rate_epoch and next_at or 0,
    timer,
    flags % 2,
    rank,
    name,
    lanes,
    settings,
    settings ~= false,
    false,
    math.floor(flags / 2),
  }
end

-- Returns a tenant in order to change it.
function tenants.open(name)
  local tenant = open_tenants[name]
  if tenant then return tenant end
  if not ext.unnamed_leases then ext.unnamed_leases = count_unnamed_leases() end
  extension.use()
  tenant = tenants.decode(name)
  open_tenants[name], open_order[#open_order + 1] = tenant, tenant
  return tenant
end

local function unfinished_of(tenant)
  return tenant[states.DELAYED] + tenant[states.WAITING] + tenant[states.RUNNING] + tenant[states.RETRYING]
end

function tenants.weight_of(tenant) return tenant[SETTINGS] and tenant[SETTINGS].weight or 1 end

-- The time between two starts, if it has a rate.
local function interval_of(tenant)
  local rate = tenant[SETTINGS] and tenant[SETTINGS].rate or (ext.defaults or NO_SETTINGS).rate
  return rate and rate[2] / rate[1]
end

function tenants.count_pick(tenant)
  local interval = interval_of(tenant)
  if not interval then return end
  tenant[NEXT_AT] = math.max(tenant[NEXT_AT], now - limits.RATE_SLACK_MS) + interval
  extension.note_wait()
end

-- A job that is released without a start, or has expired, does not count against the rate, unless
-- a later lease builds on it.
function tenants.refund_pick(job)
  local tenant = tenants.open(job.extra.tenant)
  local interval, leased_at = interval_of(tenant), math.min(now, math.floor(job.ended_token / 1000))
  if not interval or tenant[NEXT_AT] > leased_at + interval then return end
  tenant[NEXT_AT] = math.max(0, tenant[NEXT_AT] - interval)
end

-- A tenant with a rate gets no lease until this job changes its state, or their jobs could start together.
function tenants.add_waiter(job)
  local tenant = tenants.open(job.extra.tenant)
  tenant[WAITERS], job.extra.is_waiter = tenant[WAITERS] + 1, true
end

-- A job that has waited for a permit starts, so its tenant's rate counts from now.
function tenants.start_waiter(job)
  local tenant = tenants.open(job.extra.tenant)
  local interval = interval_of(tenant)
  if not interval then return end
  tenant[NEXT_AT] = math.max(tenant[NEXT_AT], now - limits.RATE_SLACK_MS + interval)
  extension.note_wait()
end

function tenants.is_eligible(tenant)
  local settings = tenant[SETTINGS] or NO_SETTINGS
  local concurrency = settings.concurrency or (ext.defaults or NO_SETTINGS).concurrency
  if settings.is_paused or (settings.held_until or 0) > now or concurrency and tenant[LEASES] >= concurrency then
    return false
  end
  return tenant[NEXT_AT] <= now and tenant[WAITERS] == 0 or not interval_of(tenant)
end

-- Call it before a job starts to count as unfinished.
function tenants.admit(job)
  local tenant = tenants.open(job.extra.tenant)
  if unfinished_of(tenant) == 0 then tenant[PASS] = ext.pass end
end

function tenants.count(job, change)
  local tenant = tenants.open(job.extra.tenant)
  tenant[job.state], ext.named_jobs = tenant[job.state] + change, ext.named_jobs + change
  if job.extra.is_waiter then
    tenant[WAITERS], job.extra.is_waiter = math.max(0, tenant[WAITERS] - 1), nil
  end
end

function tenants.count_leases(job, change)
  local tenant = records.extra_of(job).tenant and tenants.open(job.extra.tenant)
  if tenant then
    tenant[LEASES] = tenant[LEASES] + change
  elseif ext.unnamed_leases then
    ext.unnamed_leases = ext.unnamed_leases + change
  end
end

function tenants.ready_prefix(name, lane) return struct.pack('>c1Hc0c0', 'u', #name, name, lane) end

function tenants.ready_member(job)
  local name = job.extra.tenant
  return struct.pack('>c1Hc0c0dd', 'u', #name, name, job.lane, job.turn, job.seq)
end

function tenants.set_ready(job, is_ready)
  if (job.extra.is_ready or false) == is_ready then return end
  local tenant, lane = tenants.open(job.extra.tenant), job.lane
  if not tenant[LANES][lane] then tenant[NEW_LANES] = extension.with(tenant[NEW_LANES], lane, true) end
  tenant[LANES][lane] = (tenant[LANES][lane] or 0) + (is_ready and 1 or -1)
  pending.members[tenants.ready_member(job)], job.extra.is_ready, pending.jobs[job.seq] =
    is_ready, is_ready or nil, true
end

-- Returns the load with which the index of a lane has the tenant, or nil if it lacks the tenant.
function tenants.indexed_load(tenant, lane)
  if tenant[RANK] == '' or not tenant[LANES][lane] or tenant[NEW_LANES] and tenant[NEW_LANES][lane] then return nil end
  return (struct.unpack('>d', tenant[RANK]))
end

function tenants.purged_token(job)
  local name = records.extra_of(job).tenant
  return name and tenants.open(name)[PURGED_TOKEN] or ext.unnamed_purged_token or 0
end

-- Returns false if the tenant has no job in one of the states.
function tenants.start_purge(name, job_states, includes_leased)
  if name == '' then
    extension.use()
    if includes_leased then ext.unnamed_purged_token = state.token end
    return true
  end
  if not storage.get_field('T' .. name) then return false end
  local tenant, count = tenants.open(name), 0
  for _, job_state in ipairs(job_states) do
    count = count + tenant[job_state]
  end
  if includes_leased then tenant[PURGED_TOKEN] = state.token end
  return count > 0
end

-- Appends the lanes in which an eligible tenant has jobs.
function tenants.add_lanes(lanes)
  for _, lane in ipairs((select(2, require('lib.reading').lane_heads('q')))) do
    lanes[#lanes + 1] = lane
  end
end

-- Since when the next job of any eligible tenant has been available. It follows `ReadyTenants.firsts`.
function tenants.oldest_ready()
  local oldest = now
  for _, lane in ipairs((select(2, require('lib.reading').lane_heads('q')))) do
    for _, member in ipairs(storage.first_members('q' .. lane, MAX_FIRSTS)) do
      local first = storage.first_members(tenants.ready_prefix(string.sub(member, #lane + 18), lane), 1)[1]
      oldest = math.min(oldest, records.get_stored(storage.last_number(first)).since)
    end
  end
  return oldest
end

-- Marks a backoff that `SlowTenant` gave a job, before the job's failures change. It follows `recordRetry`.
function tenants.mark_slowdown(job, delay_ms, failure_count)
  local held_until = (tenants.open(job.extra.tenant)[SETTINGS] or NO_SETTINGS).held_until or 0
  local uses_attempt = failure_count ~= (job.extra.failures and job.extra.failures[1] or 0)
  job.extra.slowed_start = not uses_attempt and job.started_at + delay_ms <= held_until and job.started_at or nil
end

function tenants.next_time()
  if ext.review_after then return now end
  local timer = ext.unnamed_leases and require('lib.timers').first_time('z') or storage.NEVER
  return ext.defaults_removed and math.min(timer, ext.defaults_held_until) or timer
end

function tenants.replace_defaults(defaults)
  ext.defaults, ext.review_after = defaults, ext.unnamed_leases and 'T'
  ext.defaults_held_until, ext.defaults_removed = nil, nil
end

-- Writing a tenant applies the time and the defaults.
function tenants.advance()
  if ext.defaults_removed and ext.defaults_held_until <= now then tenants.replace_defaults({}) end
  if not ext.unnamed_leases then return end
  local fields = ext.review_after and storage.first_members('T', storage.STEP_JOBS, ext.review_after) or {}
  ext.review_after = fields[storage.STEP_JOBS]
  for _, member in ipairs(require('lib.timers').due_members('z')) do
    fields[#fields + 1] = 'T' .. string.sub(member, 10)
  end
  storage.prefetch_fields(fields)
  for _, field in ipairs(fields) do
    tenants.open(string.sub(field, 2))
  end
end

local function write_rank(tenant)
  local name, lanes, new_lanes = tenant[NAME], tenant[LANES], tenant[NEW_LANES] or NO_SETTINGS
  local rank = tenants.is_eligible(tenant)
      and struct.pack('>dd', tenant[LEASES] / tenants.weight_of(tenant), tenant[PASS])
    or ''
  for lane, count in pairs(lanes) do
    local before, after = new_lanes[lane] and '' or tenant[RANK], count > 0 and rank or ''
    if before ~= after then
      if before == '' then
        pending.ready_lanes[lane] = true
      else
        removed_members[#removed_members + 1] = 'q' .. lane .. before .. name
      end
      if after ~= '' then
        local size = #added_members
        added_members[size + 1], added_members[size + 2] = '0', 'q' .. lane .. after .. name
      end
    end
    if count == 0 then lanes[lane] = nil end
  end
  tenant[RANK] = rank
end

-- A tenant that is no longer known is kept for as long as its rate could hold its next job back.
local function timer_of(tenant, is_known)
  if tenant[SETTINGS] and tenant[SETTINGS].held_until then return math.ceil(tenant[SETTINGS].held_until) end
  if not is_known then
    return tenant[NEXT_AT] + limits.RATE_SLACK_MS > now and math.ceil(tenant[NEXT_AT] + limits.RATE_SLACK_MS) or 0
  end
  return tenant[NEXT_AT] > now and next(tenant[LANES]) and math.ceil(tenant[NEXT_AT]) or 0
end

local function write_tenant(tenant)
  local name, settings = tenant[NAME], tenant[SETTINGS]
  if settings and (settings.held_until or storage.NEVER) <= now then
    local unheld = {}
    for setting, value in pairs(settings) do
      unheld[setting] = setting ~= 'held_until' and value or nil
    end
    settings, tenant[SETTINGS] = unheld, unheld
  end
  if settings and not next(settings) then
    settings, tenant[SETTINGS] = false, false
  end
  ext.with_settings = ext.with_settings + (settings and 1 or 0) - (tenant[WAS_CONFIGURED] and 1 or 0)
  local is_known = (settings or tenant[LEASES] > 0 or unfinished_of(tenant) > 0) and 1 or 0
  -- No wait exceeds one interval, even if the rate has risen or the clock has stepped back.
  local interval = is_known == 1 and tenant[NEXT_AT] > now and interval_of(tenant)
  if interval then tenant[NEXT_AT] = math.min(tenant[NEXT_AT], now + interval) end
  write_rank(tenant)
  if is_known ~= tenant[IS_KNOWN] then pending.members['T' .. name] = is_known == 1 end
  local timer = math.min(timer_of(tenant, is_known == 1), storage.NEVER - 1)
  if timer ~= tenant[TIMER] and tenant[TIMER] > 0 then
    pending.members[struct.pack('>c1d', 'z', tenant[TIMER]) .. name] = false
  end
  if timer ~= tenant[TIMER] and timer > 0 then
    pending.members[struct.pack('>c1d', 'z', timer) .. name] = true
    events.wake_at(timer)
  end
  if is_known == 0 and timer == 0 then
    pending.fields['T' .. name] = false
    return
  end
  local size = #set_fields
  set_fields[size + 1], set_fields[size + 2] =
    'T' .. name,
    struct.pack(
      TENANT_FORMAT,
      tenant[states.DELAYED],
      tenant[states.WAITING],
      tenant[states.RUNNING],
      tenant[states.RETRYING],
      tenant[LEASES],
      tenant[PASS],
      tenant[PURGED_TOKEN],
      tenant[NEXT_AT],
      ext.rate_epoch,
      timer,
      is_known + 2 * math.min(tenant[WAITERS], MAX_STORED_WAITERS),
      #tenant[RANK],
      tenant[RANK]
    ) .. cmsgpack.pack(tenant[LANES]) .. (bytes_by_settings[settings] or cmsgpack.pack(settings))
end

local function write_tenants()
  set_fields, added_members, removed_members = {}, {}, {}
  for at = 1, #open_order do
    write_tenant(open_order[at])
  end
  storage.write_all('HSET', storage.records_key, set_fields)
  storage.write_all('ZADD', storage.index_key, added_members)
  storage.write_all('ZREM', storage.index_key, removed_members)
  open_tenants, open_order = {}, {}
end

table.insert(pending.writers, write_tenants)

tenants.LEASES = LEASES
tenants.PASS = PASS
tenants.NEXT_AT = NEXT_AT
tenants.IS_KNOWN = IS_KNOWN
tenants.NAME = NAME
tenants.LANES = LANES
tenants.SETTINGS = SETTINGS

return tenants
