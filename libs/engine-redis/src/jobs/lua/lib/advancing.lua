-- What the passing of time does to jobs.
local features = require('lib.features')
local lease_pages = require('lib.lease_pages')
local ordering = require('lib.ordering')
local pending = require('lib.pending')
local records = require('lib.records')
local states = require('lib.states')
local steps = require('lib.steps')
local storage = require('lib.storage')
local timers = require('lib.timers')
local transitions = require('lib.transitions')

local now = storage.now
local state = require('lib.partition').state

local function run_timers(prefix)
  for _, member in ipairs(timers.due_members(prefix)) do
    local job = records.get_stored(storage.last_number(member))
    pending.members[member] = false
    if job.state == states.DELAYED then
      job.since = math.max(job.since, records.extra_of(job).enqueued_at or job.written_at)
      records.set_state(job, states.WAITING)
      transitions.enqueue(job)
    elseif job.state == states.RETRYING then
      transitions.end_backoff(job)
    elseif job.state == states.WAITING then
      records.set_extra(job, 'postponed_until', nil)
      ordering.offer(job)
    else
      records.set_extra(job, 'is_awaited', nil)
      if records.extra_of(job).held_until and features.watching.is_held(job) then
        job.extra.is_awaited = true
        features.watching.keep(job)
      end
      transitions.delete_if_unused(job)
    end
  end
end

local function expire_unless_awaited(token)
  local terms = lease_pages.lease_terms[token]
  local until_time = require('lib.presence').awaited_until(terms[lease_pages.WORKER], terms[lease_pages.GRACE_UNTIL])
  if until_time > now then return lease_pages.extend(token, until_time) end
  require('lib.late_leases').expire(token)
end

local function expire_leases()
  local pages, count = timers.due_members('e'), 0
  for at = 1, #pages do
    pages[at] = storage.last_number(pages[at])
  end
  table.sort(pages)
  for _, page in ipairs(pages) do
    for token = page * lease_pages.PAGE, (page + 1) * lease_pages.PAGE - 1 do
      if lease_pages.leased_seq(token) and lease_pages.lease_terms[token][lease_pages.ENDS_AT] <= now then
        count = count + 1
        expire_unless_awaited(token)
      end
    end
    if count >= storage.STEP_JOBS then return end
  end
end

local function advance_features()
  run_timers('s')
  features.tenants.advance()
  if features.sets.next_time() > now then return end
  -- Expired leases may have changed the sets, and their index must be current.
  steps.commit()
  features.sets.advance()
end

-- Does one step of what is due, and commits it.
local function run_due()
  if state.extension and state.extension.recall_after then
    features.clock_steps.recall_postponed()
    steps.commit()
  end
  expire_leases()
  run_timers('t')
  if state.extension then advance_features() end
  steps.commit()
  state.wake_at = math.min(timers.first_time('t'), timers.first_time('e'))
  if state.extension then
    state.wake_at =
      math.min(state.wake_at, timers.first_time('s'), features.tenants.next_time(), features.sets.next_time())
    if state.extension.recall_after then state.wake_at = now end
  end
  steps.commit()
end

return { run_due = run_due }
