import type { BusEngine } from '@trunkline/bus/engine';
import { nodeClock } from '@trunkline/platform';

/** The state of an engine's server, as the CLI and the console read it. */
export function inspect({ capabilities }: Pick<BusEngine, 'capabilities'>) {
  const options = { clock: nodeClock, signal: new AbortController().signal, timeoutMs: 8_000 };
  return capabilities.admin.inspector(options).state();
}
