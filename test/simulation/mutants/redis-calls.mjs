// Bugs in the Lua router of calls on Redis. They need redis-server. See ./index.d.mts for the format.

const MODEL = 'test/integration/engines/redis/calls/redis-call-router-model.spec.ts';
const LINKS = 'test/integration/engines/redis/calls/redis-call-links.spec.ts';

const mutants = (foundBy, source, rows) =>
  rows.map(([name, module, find, replace]) => ({
    name: `the Redis router ${name}`,
    source,
    foundBy,
    changes: [{ file: `libs/engine-redis/src/calls/lua/${module}.lua`, find, replace }],
  }));

export const REDIS_CALLS = [
  ...mutants(MODEL, 'the scripts follow CallRouter', [
    ['puts a resent request last', 'lib/queue', 'is_resent and number or ', ''],
    ['hashes keys differently', 'lib/key_owner', '0xc2b2, 0xae35', '0xc2b2, 0xae37'],
    ['admits every request', 'lib/run_times', 'margin(timeout) <= timeout', 'margin(timeout) >= 0'],
    ['does not rotate in its shortcut', 'lib/shortcut_requests', '= rotation, sequence', '= 0, sequence'],
    ['leaks a slot in its shortcut', 'lib/shortcut_replies', 'sender.held - count', 'sender.held - 1'],
    ["replies to the batch's first caller", 'lib/running_records', '#head + 1) == head', '#head + 1) ~= nil'],
    ['starts a repeated id twice in its shortcut', 'lib/shortcut', ' or is_seen[id]', ''],
    ["publishes another receiver's frames", 'lib/shortcut', 'if has_one_receiver then', 'if true then'],
    ['forgets a reply to an earlier session', 'lib/recovery', 'request.caller ~= caller', 'false'],
    ['forgets it in its shortcut', 'lib/shortcut_replies', 'values[at + 4] ~= request.caller', 'false'],
    ['names a caller without capacity', 'lib/shortcut', ' and values[input.first + 1] == 1', ''],
    ['overlooks a crash in its shortcut', 'lib/shortcut', 'counts[at] == 0', 'false'],
  ]),
  ...mutants(LINKS, 'a request runs once, on a live responder', [
    ["continues a lagging replica's state", 'scripts/open', 'if not is_current then return false end', ''],
    ['does not announce itself', 'scripts/open', 'outbox.ping()', ''],
    ['waits for a frozen responder', 'lib/liveness', 'now - responder.pinged_at < silence_max', 'true'],
    ['publishes large messages', 'lib/outbox', '#message > limits.INLINE_BYTES_MAX', 'false'],
    ['floods a responder', 'lib/shortcut_requests', 'best.held > held_max', 'false'],
    ['floods a responder of many calls', 'lib/shortcut_requests', 'and not has_capacity', 'and false'],
    ['floods a caller', 'lib/shortcut_replies', 'not request.has_capacity', 'false'],
    ['queues on a full Redis', 'lib/queue', ' or storage.is_full()', ''],
  ]),
];
