import type { BusEngine } from '@trunkline/bus/engine';
import { asError, sleep } from '@trunkline/kernel';
import type { Outage } from './api-types.js';
import type { ConsoleContext } from './context.js';
import { enginesOf, kafkaOf } from './servers.js';

const PROBE_INTERVAL_MS = 1_000;
const PROBE_TIMEOUT_MS = 2_500;
/** One failure may be a slow response, or one broker of several. */
const FAILURES_MAX = 2;
/** Probing stops when the console has not been used for this long. */
const IDLE_MS = 15_000;

/**
 * Probes the broker while the console is in use. Engines wait and retry during an outage, so without this a request
 * would hang until their timeouts.
 */
export class BrokerMonitor {
  readonly #listeners = new Set<(outage: Outage) => void>();
  #outage: Outage | null = null;
  #usedAtMs = 0;
  #firstResult: Promise<void> | undefined;

  constructor(private readonly context: ConsoleContext) {}

  /** The current outage. After an idle period, it waits for a new result. */
  async outage(): Promise<Outage | null> {
    this.#usedAtMs = this.context.clock.monotonicMs();
    await (this.#firstResult ??= new Promise((resolve) => void this.#run(resolve)));
    return this.#outage;
  }

  /** Calls `listener` if the broker becomes unreachable, until the returned function is called. */
  onOutage(listener: (outage: Outage) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async #run(hasResult: () => void): Promise<void> {
    const { clock, signal } = this.context;
    let failures = 0;
    while (!signal.aborted && (this.#listeners.size > 0 || clock.monotonicMs() - this.#usedAtMs < IDLE_MS)) {
      const failure = await probeServers(this.context);
      failures = failure === undefined ? 0 : failures + 1;
      if (failures > 0 && failures < FAILURES_MAX) continue;
      const outage = failure === undefined ? null : { sinceMs: this.#outage?.sinceMs ?? clock.nowMs(), ...failure };
      this.#outage = outage;
      if (outage !== null) for (const listener of this.#listeners) listener(outage);
      hasResult();
      await sleep(clock, PROBE_INTERVAL_MS, signal);
    }
    this.#firstResult = undefined;
    hasResult();
  }
}

/** Probes each server once, and resolves with the reason if one does not respond. Never rejects. */
export async function probeServers(context: ConsoleContext): Promise<Omit<Outage, 'sinceMs'> | undefined> {
  const engines = enginesOf(context.engine);
  const failures = engines.map(async (engine) => {
    const reason = await probeEngine(context, engine);
    return reason === undefined ? undefined : { reason, ...(engines.length > 1 && { engine: engine.name }) };
  });
  return (await Promise.all(failures)).find((failure) => failure !== undefined);
}

function probeEngine({ clock, signal }: ConsoleContext, engine: BusEngine): Promise<string | undefined> {
  return new Promise((resolve) => {
    const timer = clock.after(PROBE_TIMEOUT_MS, () => resolve('the broker did not respond in time'));
    void ping(engine, signal)
      .then(
        () => resolve(undefined),
        (reason: unknown) => resolve(asError(reason).message),
      )
      .finally(() => timer.cancel());
  });
}

/** Sends a request that needs no rights. `native` throws while the engine is not connected. */
async function ping(engine: BusEngine, signal: AbortSignal): Promise<void> {
  const native = engine.native?.() as { ping?: () => Promise<unknown> } | undefined;
  const kafka = kafkaOf(engine);
  if (kafka !== undefined) {
    const timeoutMs = PROBE_TIMEOUT_MS - 200; // The client's own error is more specific.
    const admin = kafka.admin({ timeoutMs });
    await admin.cluster.describeFeatures({ signal }).finally(() => admin.close());
    return;
  }
  await native?.ping?.().catch((reason: unknown) => {
    const { name, message } = asError(reason);
    if (message.startsWith('NOPERM')) return; // A denial is a response too.
    throw name === 'ReplyError' ? reason : new Error(`no connection to ${engine.name}`, { cause: reason });
  });
}
