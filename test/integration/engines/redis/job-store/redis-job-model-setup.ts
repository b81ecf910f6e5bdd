import type { RedisServer } from '@trunkline/test-support';

/** SEEDS sets the number of runs, and SEED the first one. */
export function seedsToRun(defaultCount: number) {
  const { SEED = 1, SEEDS = defaultCount } = process.env;
  return Array.from({ length: Number(SEEDS) }, (_, index) => Number(SEED) + index);
}

/** The machine's host handles outages. Redis would take each jump of the clock for one, unless its last poll is later. */
export function ignoreOutages(server: RedisServer, channel: string) {
  const lua = `local presence = cmsgpack.unpack(redis.call('HGET', KEYS[1], 'L'))
    presence.seen_at = 2 ^ 52
    redis.call('HSET', KEYS[1], 'L', cmsgpack.pack(presence))`;
  server.cli('eval', lua, '1', `tl:{${channel}/0}:jobs:records`);
}
