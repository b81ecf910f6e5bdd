// The call router's Lua, linked. The build replaces this module with the values of its exports, so an app does not link.
import { CALL_LIMITS } from '@trunkline/call-router';
import { LuaBundle, luaConstants } from '../jobs/lua-bundle.js';
import {
  DIRECT_FROM_BYTES,
  FRAME_HEAD_BYTES,
  FRAME_KINDS,
  INLINE_BYTES_MAX,
  UNREAD_FRAMES_MAX,
} from './frame-codec.js';
import { LIB, SCRIPTS } from './lua.generated.js';

const MODULES = {
  kinds: luaConstants(FRAME_KINDS),
  limits: luaConstants({
    SLOTS_MAX: CALL_LIMITS.slotsMax,
    WAITING_MAX: CALL_LIMITS.waitingMax,
    QUEUED_BYTES_MAX: CALL_LIMITS.queuedBytesMax,
    REATTACH_MS: CALL_LIMITS.reattachMs,
    FIND_MS: CALL_LIMITS.findMs,
    TICK_MS: CALL_LIMITS.tickMs,
    RECENT_RUNS_MIN: CALL_LIMITS.recentRunsMin,
    RECENT_RUNS_MS: CALL_LIMITS.recentRunsMs,
    // The last 32 run times, as doubles.
    SAMPLE_BYTES: 32 * 8,
    // A responder that has work and has run no script for this long is pinged.
    PING_MS: 1_000,
    // The keys of an unused call expire after this long.
    IDLE_MS: 86_400_000,
    FRAME_VALUES: 7,
    FRAME_HEAD_BYTES,
    DIRECT_FROM_BYTES,
    INLINE_BYTES_MAX,
    UNREAD_FRAMES_MAX,
  }),
  ...Object.fromEntries(Object.entries(LIB).map(([name, lua]) => [`lib.${name}`, lua])),
};

const BUNDLE = new LuaBundle(MODULES, {
  kinds: [],
  limits: [],
  'lib.input': [],
  'lib.replication': [],
  'lib.running_records': [],
});

export const LOADER: string = BUNDLE.loader;

export const ROUTER_BODY: string = `local script_name = ARGV[1]\n${BUNDLE.select('script_name', SCRIPTS)}`;
