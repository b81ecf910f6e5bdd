-- What the current step has changed and not written yet. A commit replaces these tables, so do not keep them in locals.
return {
  -- By field of `records` and by member of `index`. False removes it.
  fields = {},
  members = {},
  -- The set of the seqs of changed jobs, and the change in the count of each block and state.
  jobs = {},
  blocks = {},
  -- The ids of the entries to delete from the log.
  freed_entries = {},
  -- See events.lua.
  ready_lanes = {},
  job_events = {},
  revoked_tokens = {},
  -- A module that keeps decoded records adds a function here, which turns its changes into fields and members.
  writers = { nil, nil, nil, nil },
}
