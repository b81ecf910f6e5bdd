import { PERMIT_WAIT_MS } from '@trunkline/kernel';
import { workerScript } from './script.js';

/**
 * Applies a holder's update to a concurrency limit, with the rules of the kernel's `PermitPool`. Keys: a hash that maps
 * each holder to `held sequence leaseMs updatedMs ticket`; the ticket orders waiting holders, and is 0 for others.
 * ` graceMs process` follows if the permits end with their process.
 * Arguments: holder, sequence, limit, in use, wanted, lease ms, that suffix, the ms since the caller connected, and the
 * processes that it has found absent. Returns the number of further permits, and then the processes that are silent.
 */
export const UPDATE_PERMITS = workerScript(`
local now, holder = now_ms(), ARGV[1]
local sequence, in_use, wanted, lease = tonumber(ARGV[2]), tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6])
local free, own_ticket, last_ticket, tickets = ARGV[3] - in_use, 0, 0, {}
local absent, silent = {}, {}
for at = 9, #ARGV do absent[ARGV[at]] = true end
local fields = redis.call('HGETALL', KEYS[1])
for at = 1, #fields, 2 do
  local held, seen, leased, updated, ticket = string.match(fields[at + 1], '(%d+) (%d+) (%d+) (%d+) (%d+)')
  local age = now - updated
  ticket = age < ${PERMIT_WAIT_MS} and tonumber(ticket) or 0
  local grace, process = string.match(fields[at + 1], '^%d+ %d+ %d+ %d+ %d+ (%d+) (%S+)')
  -- Redis may have been down until the caller connected, so earlier silence does not count.
  local is_silent = grace and held ~= '0' and math.min(age, tonumber(ARGV[8])) >= tonumber(grace)
  if age >= tonumber(leased) or is_silent and absent[process] then
    redis.call('HDEL', KEYS[1], fields[at])
  elseif fields[at] == holder then
    if sequence <= tonumber(seen) then return { 0 } end
    own_ticket = ticket
  else
    free, last_ticket = free - held, math.max(last_ticket, ticket)
    if is_silent and #silent < 100 then silent[#silent + 1] = process end
    if ticket > 0 then tickets[#tickets + 1] = ticket end
  end
end
for _, ticket in ipairs(tickets) do
  if own_ticket == 0 or ticket < own_ticket then free = free - 1 end
end
local granted = math.max(0, math.min(wanted, free))
if granted == wanted then own_ticket = 0
elseif granted > 0 or own_ticket == 0 then own_ticket = last_ticket + 1 end
local state = { text(in_use + granted), text(sequence), text(lease), text(now), text(own_ticket) }
redis.call('HSET', KEYS[1], holder, table.concat(state, ' ') .. ARGV[7])
if redis.call('PTTL', KEYS[1]) < lease then redis.call('PEXPIRE', KEYS[1], ARGV[6]) end
return { granted, unpack(silent) }`);
