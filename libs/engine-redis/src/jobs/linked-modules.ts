import type { LinkedModules } from './lua-linker.js';

/** The constants, and the modules through which a plain job passes. This list affects only speed. */
export const LINKED_MODULES: LinkedModules = {
  constants: [],
  headers: [],
  limits: [],
  'lib.appending': ['note_skipped', 'repeated_result', 'describe_outcome'],
  'lib.claiming': ['lease_from_key', 'lease_without_key', 'sorted_by_seq'],
  'lib.events': [],
  'lib.idle_workers': ['is_spare'],
  'lib.indexing': ['attempts_in', 'extend_span', 'insert_slice', 'add_span', 'index_entries'],
  'lib.lease_pages': ['worker_of', 'extend'],
  'lib.leases': ['undo_start', 'is_purged', 'give_back', 'count_crash'],
  'lib.ordering': ['key_name', 'key_list', 'has_list', 'priorities', 'open_key', 'join_key', 'leave_key'],
  'lib.partition': ['report_lost'],
  'lib.pending': [],
  'lib.picking': ['add_member'],
  'lib.records': ['result_field', 'prefetch_range', 'set_extra', 'needs_record'],
  'lib.request': [],
  'lib.retention': ['forget_from', 'forget_unchanged'],
  'lib.settling': ['set_details', 'fail', 'retry', 'run_again'],
  'lib.spans': ['slice', 'split', 'view_job'],
  'lib.states': [],
  'lib.steps': [],
  'lib.storage': ['write_all'],
  'lib.transitions': ['timer_member', 'set_timer', 'reset_attempts', 'end_backoff', 'discard', 'delete_if_unused', 'drop', 'revoke', 'set_result', 'supersede'],
};
