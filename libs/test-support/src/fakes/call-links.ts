import { TrunklineError } from '@trunkline/bus';
import {
  type BusEngine,
  type CallLink,
  type CallLinkListener,
  type CallRouting,
  type EngineCapabilities,
  wrapEngine,
} from '@trunkline/bus/engine';

type RouterFrame = Parameters<CallLinkListener['receive']>[0];

/** An engine whose requests travel through their channels, as on Apache Kafka. */
export function withoutRouters(engine: BusEngine): BusEngine {
  return withRouting(engine, () => undefined);
}

/** Lets a test break the link between one bus and its routers. */
export class CuttableLink {
  readonly engine: BusEngine;
  /** While true, the frames from the routers are lost. */
  isDroppingFrames = false;
  /** While true, a lookup of a call's other responders never ends, as with a frozen coordinator. */
  areLookupsHanging = false;
  /** The slots of each `attach` that the bus has sent. */
  readonly offeredSlots: number[] = [];
  readonly #calls = new Set<string>();
  readonly #received = new Map<RouterFrame['kind'], number>();
  #unread: RouterFrame[] | undefined;
  #link: CallLink | undefined;
  #listener: CallLinkListener | undefined;
  #connect: (() => CallLink) | undefined;

  constructor(engine: BusEngine) {
    this.engine = withRouting(engine, (routing) => ({
      ...routing,
      unroutedMembers: (call, group) =>
        this.areLookupsHanging ? new Promise(() => {}) : routing.unroutedMembers(call, group),
      connect: (id, listener) => {
        this.#listener = listener;
        const receive = (frame: RouterFrame): void => {
          this.#received.set(frame.kind, this.received(frame.kind) + 1);
          if (this.#unread !== undefined) this.#unread.push(frame);
          else if (!this.isDroppingFrames) listener.receive(frame);
        };
        this.#connect = () => routing.connect(id, { ...listener, receive });
        this.#link = this.#connect();
        return {
          open: (call) => (this.#calls.add(call), this.#link?.open(call)),
          send: (frame) => {
            if (frame.kind === 'attach') this.offeredSlots.push(frame.slots);
            this.#link?.send(frame);
          },
          close: async () => await this.#link?.close(),
        };
      },
    }));
  }

  /** How many frames of a kind have arrived from the routers. */
  received(kind: RouterFrame['kind']): number {
    return this.#received.get(kind) ?? 0;
  }

  /** Until `thaw`, the frames from the routers stay unread, as in the socket of a stopped process. */
  freeze(): void {
    this.#unread = [];
  }

  thaw(): void {
    const frames = this.#unread ?? [];
    this.#unread = undefined;
    for (const frame of frames) this.#listener?.receive(frame);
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

function withRouting(engine: BusEngine, replace: (routing: CallRouting) => CallRouting | undefined): BusEngine {
  return wrapEngine(engine, {
    get capabilities(): EngineCapabilities {
      const { calls: routing, ...others } = engine.capabilities;
      const calls = routing && replace(routing);
      return calls === undefined ? others : { ...others, calls };
    },
  });
}
