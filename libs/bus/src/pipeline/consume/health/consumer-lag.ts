import type { BusContext } from '../../../core/context.js';
import { waitAtMost } from '../../../core/waiting.js';
import type { ConsumerSpec } from '../consumer-spec.js';

/** Bounds the lag lookup, so that it cannot hold up a metrics scrape. */
export const LAG_TIMEOUT_MS = 2_000;

/** The unfinished messages of a consumer's group. Undefined without a group, or if the engine cannot tell in time. */
export async function lagOfConsumer(
  { engine, clock }: Pick<BusContext, 'engine' | 'clock'>,
  { channel, preferred = [], mode, source }: ConsumerSpec,
): Promise<number | undefined> {
  if (mode.kind !== 'group') return undefined;
  const lagOf = engine.capabilities.lag;
  const ownLag = source?.current?.lag;
  const lookups = ownLag ? [ownLag()] : [channel, ...preferred].map((each) => lagOf(each, mode.group));
  let lag: number | undefined;
  const summed = Promise.all(lookups).then((lags) => (lag = lags.reduce((sum, each) => sum + each, 0)));
  await waitAtMost(clock, LAG_TIMEOUT_MS, summed);
  return lag;
}
