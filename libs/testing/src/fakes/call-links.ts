import { TrunklineError } from '@trunkline/bus';
import {
  type AdaptedEngine,
  type AnyEngine,
  type CallLink,
  type CallLinkListener,
  type CallRouting,
  type EngineCapabilities,
  adaptEngine,
  wrapEngine,
} from '@trunkline/bus/engine';

/** An engine whose requests travel through their channels, as on Apache Kafka or in an earlier release. */
export function withoutRouters(engine: AnyEngine): AdaptedEngine {
  return withRouting(engine, () => undefined);
}

/** Lets a test break the link between one bus and its routers. */
export class CuttableLink {
  readonly engine: AdaptedEngine;
  /** While true, the frames from the routers are lost. */
  isDroppingFrames = false;
  readonly #calls = new Set<string>();
  #link: CallLink | undefined;
  #listener: CallLinkListener | undefined;
  #connect: (() => CallLink) | undefined;

  constructor(engine: AnyEngine) {
    this.engine = withRouting(engine, (routing) => ({
      ...routing,
      connect: (id, listener) => {
        this.#listener = listener;
        const receive: CallLinkListener['receive'] = (frame) => void (this.isDroppingFrames || listener.receive(frame));
        this.#connect = () => routing.connect(id, { ...listener, receive });
        this.#link = this.#connect();
        return {
          open: (call) => (this.#calls.add(call), this.#link?.open(call)),
          send: (frame) => this.#link?.send(frame),
          close: async () => await this.#link?.close(),
        };
      },
    }));
  }

  /** To the routers, the process has died. */
  async cut(): Promise<void> {
    const link = this.#link;
    this.#link = undefined;
    await link?.close();
    for (const call of this.#calls) this.#listener?.down(call, new TrunklineError('ENGINE_UNAVAILABLE', 'cut'));
  }

  restore(): void {
    this.isDroppingFrames = false;
    this.#link = this.#connect?.();
    for (const call of this.#calls) this.#link?.open(call);
  }
}

function withRouting(given: AnyEngine, replace: (routing: CallRouting) => CallRouting | undefined): AdaptedEngine {
  const engine = adaptEngine(given);
  return wrapEngine(engine, {
    get capabilities(): EngineCapabilities {
      const { calls: routing, ...others } = engine.capabilities;
      const calls = routing && replace(routing);
      return calls === undefined ? others : { ...others, calls };
    },
  });
}
