-- Only the full scripts have the files of this folder. The core calls them in lines that start with `if IS_FULL`. Each
-- file adds its functions to one of these tables.
local features, admitting, successors, internal_jobs, job_sets, tenancy, fairness = {}, {}, {}, {}, {}, {}, {}
local keeping, watching, job_output = {}, {}, {}

-- The lane of internal jobs has the priority 0, and a kind that only notifications show.
local INTERNAL_LANE = pack('>BHc0', 0, #INTERNAL_PREFIX, INTERNAL_PREFIX)

-- The headers of the features, and their values in the record that is being read.
local OPTION_NAMES = {
  [TENANT_HEADER] = 'tenant', [SET_HEADER] = 'set', [MAX_WAITING_HEADER] = 'max_waiting', [HISTORY_HEADER] = 'history',
}
local read_options = {}

-- The counters of the features, which are stored as `state.extension` once one is used. Each file lists its own.
local ext

function features.open(loaded)
  ext = loaded.extension or {
    internal_jobs = 0, internal_leases = 0, named_jobs = 0, pass = 0, unnamed_pass = 0, with_settings = 0, rate_epoch = 0,
    idle_sets = 0,
  }
  return true
end

-- Sets a field of a table that may not exist yet.
function features.with(values, name, value)
  values = values or {}
  values[name] = value
  return values
end
