-- The named tenants: their counts, their limits, and the index of those that may get a lease. Their jobs form no spans.
--
-- `ext`: named_jobs (unfinished), pass, with_settings, defaults, rate_epoch (it rises with each new default rate),
--   review_after (tenants after this member still have the earlier defaults), and for the unnamed tenant unnamed_pass,
--   unnamed_purged_token and unnamed_leases (absent until there has been a named one).
-- `extra`: is_ready.
-- `records`: T name                          a tenant
-- `index`:   T name                          a tenant that has jobs, leases or settings
--            u length name lane turn seq     its job that can start
--            q lane load pass name           an eligible tenant with such a job in that lane
--            z time name                     a tenant that time changes then
--
-- A tenant has the count of each unfinished state at that state's index, and these fields.
--   leases, pass, purged_token
--   next_at    the next time that its rate permits
--   timer      the time of its z member, or 0
--   is_known   1 if it has a T member
--   rank       the load and pass in its q members, or '' if it has none
--   lanes      the number of its ready jobs, by lane
--   settings   false, or concurrency, rate (count and ms), weight, is_paused and held_until
local TENANT_FORMAT = '>I4I4I4I4I4dddddBBc0'
local NO_SETTINGS = {}

-- The tenants that this step has read. All of them are written.
local open_tenants = {}

local function count_unnamed_leases()
  local count = 0
  for _, member in ipairs(first_members('e', -1)) do leased_seq(last_number(member) * PAGE) end
  for _ in pairs(lease_seqs) do count = count + 1 end
  return count - ext.internal_leases
end

function tenancy.decode(name)
  local stored = get_field('T' .. name)
  if not stored then
    return {
      0, 0, 0, 0, name = name, leases = 0, pass = 0, purged_token = 0, next_at = 0, timer = 0, is_known = 0, rank = '',
      lanes = {}, settings = false,
    }
  end
  local delayed, waiting, running, retrying, leases, pass, purged_token, next_at, rate_epoch, timer, is_known, rank, at =
    unpack_from(TENANT_FORMAT, stored)
  local lanes, settings = cmsgpack.unpack(sub(stored, at))
  return {
    delayed, waiting, running, retrying, name = name, leases = leases, pass = pass, purged_token = purged_token,
    next_at = rate_epoch == ext.rate_epoch and next_at or 0, timer = timer, is_known = is_known, rank = rank,
    lanes = lanes, settings = settings, was_configured = settings ~= false,
  }
end

-- Returns a tenant in order to change it.
function tenancy.open(name)
  local tenant = open_tenants[name]
  if tenant then return tenant end
  if not ext.unnamed_leases then ext.unnamed_leases = count_unnamed_leases() end
  features.use()
  tenant = tenancy.decode(name)
  open_tenants[name] = tenant
  return tenant
end

local function unfinished_of(tenant) return tenant[DELAYED] + tenant[WAITING] + tenant[RUNNING] + tenant[RETRYING] end

function tenancy.weight_of(tenant) return tenant.settings and tenant.settings.weight or 1 end

function tenancy.rate_of(tenant) return tenant.settings and tenant.settings.rate or (ext.defaults or NO_SETTINGS).rate end

function tenancy.is_eligible(tenant)
  local settings = tenant.settings or NO_SETTINGS
  local concurrency = settings.concurrency or (ext.defaults or NO_SETTINGS).concurrency
  if settings.is_paused or (settings.held_until or 0) > now or concurrency and tenant.leases >= concurrency then return false end
  return tenant.next_at <= now or not tenancy.rate_of(tenant)
end

-- Call it before a job starts to count as unfinished.
function tenancy.admit(job)
  local tenant = tenancy.open(job.extra.tenant)
  if unfinished_of(tenant) == 0 then tenant.pass = ext.pass end
end

function tenancy.count(job, change)
  local tenant = tenancy.open(job.extra.tenant)
  tenant[job.state], ext.named_jobs = tenant[job.state] + change, ext.named_jobs + change
end

function tenancy.count_leases(job, change)
  local tenant = extra_of(job).tenant and tenancy.open(job.extra.tenant)
  if tenant then tenant.leases = tenant.leases + change
  elseif ext.unnamed_leases then ext.unnamed_leases = ext.unnamed_leases + change end
end

function tenancy.ready_prefix(name, lane) return pack('>c1Hc0', 'u', #name, name) .. lane end

function tenancy.ready_member(job)
  local name = job.extra.tenant
  return pack('>c1Hc0c0dd', 'u', #name, name, job.lane, job.turn, job.seq)
end

function tenancy.set_ready(job, is_ready)
  if (job.extra.is_ready or false) == is_ready then return end
  local tenant, lane = tenancy.open(job.extra.tenant), job.lane
  if not tenant.lanes[lane] then tenant.new_lanes = features.with(tenant.new_lanes, lane, true) end
  tenant.lanes[lane] = (tenant.lanes[lane] or 0) + (is_ready and 1 or -1)
  member_changes[tenancy.ready_member(job)], job.extra.is_ready, changed_jobs[job.seq] = is_ready, is_ready or nil, true
end

function tenancy.purged_token(job)
  local name = extra_of(job).tenant
  return name and tenancy.open(name).purged_token or ext.unnamed_purged_token or 0
end

-- Returns false if the tenant has no job in one of the states.
function tenancy.start_purge(name, states)
  if name == '' then
    features.use()
    ext.unnamed_purged_token = state.token
    return true
  end
  if not get_field('T' .. name) then return false end
  local tenant, count = tenancy.open(name), 0
  for _, job_state in ipairs(states) do count = count + tenant[job_state] end
  tenant.purged_token = state.token
  return count > 0
end

-- Appends the lanes in which an eligible tenant has jobs.
function tenancy.add_lanes(lanes)
  if ext.named_jobs == 0 then return end
  for _, lane in ipairs((select(2, lane_heads('q')))) do lanes[#lanes + 1] = lane end
end

-- Since when the next job of any lane has been available.
function tenancy.oldest_ready()
  local oldest, heads, lanes = now, lane_heads('q')
  for at, lane in ipairs(lanes) do
    local first = first_members(tenancy.ready_prefix(sub(heads[at], #lane + 18), lane), 1)[1]
    oldest = min(oldest, get_stored(last_number(first)).since)
  end
  return oldest
end

function tenancy.next_time() return ext.review_after and now or ext.unnamed_leases and first_time('z') or NEVER end

-- Writing a tenant applies the time and the defaults.
function tenancy.advance()
  if not ext.unnamed_leases then return end
  local fields = ext.review_after and first_members('T', STEP_JOBS, ext.review_after) or {}
  ext.review_after = fields[STEP_JOBS]
  for _, member in ipairs(due_members('z')) do fields[#fields + 1] = 'T' .. sub(member, 10) end
  prefetch_fields(fields)
  for _, field in ipairs(fields) do tenancy.open(sub(field, 2)) end
end

local function write_rank(tenant)
  local name, lanes, new_lanes = tenant.name, tenant.lanes, tenant.new_lanes or NO_SETTINGS
  local rank = tenancy.is_eligible(tenant) and pack('>dd', tenant.leases / tenancy.weight_of(tenant), tenant.pass) or ''
  for lane, count in pairs(lanes) do
    local before, after = new_lanes[lane] and '' or tenant.rank, count > 0 and rank or ''
    if before ~= after then
      if before ~= '' then member_changes['q' .. lane .. before .. name] = false else ready_lanes[lane] = true end
      if after ~= '' then member_changes['q' .. lane .. after .. name] = true end
    end
    if count == 0 then lanes[lane] = nil end
  end
  tenant.rank = rank
end

-- A tenant that is no longer known is kept for as long as its rate could hold its next job back.
local function timer_of(tenant, is_known)
  if tenant.settings and tenant.settings.held_until then return math.ceil(tenant.settings.held_until) end
  if not is_known then return tenant.next_at + RATE_SLACK_MS > now and math.ceil(tenant.next_at + RATE_SLACK_MS) or 0 end
  return tenant.next_at > now and next(tenant.lanes) and math.ceil(tenant.next_at) or 0
end

local function write_tenant(tenant)
  local name, settings = tenant.name, tenant.settings
  if settings and (settings.held_until or NEVER) <= now then settings.held_until = nil end
  if settings and not next(settings) then settings, tenant.settings = false, false end
  ext.with_settings = ext.with_settings + (settings and 1 or 0) - (tenant.was_configured and 1 or 0)
  write_rank(tenant)
  local is_known = (settings or tenant.leases > 0 or unfinished_of(tenant) > 0) and 1 or 0
  if is_known ~= tenant.is_known then member_changes['T' .. name] = is_known == 1 end
  local timer = min(timer_of(tenant, is_known == 1), NEVER - 1)
  if timer ~= tenant.timer and tenant.timer > 0 then member_changes[pack('>c1d', 'z', tenant.timer) .. name] = false end
  if timer ~= tenant.timer and timer > 0 then
    member_changes[pack('>c1d', 'z', timer) .. name] = true
    wake_at(timer)
  end
  field_changes['T' .. name] = (is_known == 1 or timer > 0) and pack(TENANT_FORMAT, tenant[DELAYED], tenant[WAITING],
    tenant[RUNNING], tenant[RETRYING], tenant.leases, tenant.pass, tenant.purged_token, tenant.next_at, ext.rate_epoch,
    timer, is_known, #tenant.rank, tenant.rank) .. cmsgpack.pack(tenant.lanes, settings)
end

function tenancy.write()
  for _, tenant in pairs(open_tenants) do write_tenant(tenant) end
  open_tenants = {}
end
