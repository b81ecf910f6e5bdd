import type { CallLink, CallLinkListener } from '@trunkline/bus/engine';
import { CALL_LIMITS, type CallPeer, CallRouter, type PeerFrame, QueueBudget } from '@trunkline/call-router';
import { type Clock, soon } from '@trunkline/kernel';
import { withIsolatedContext } from '@trunkline/platform';

/** Leaves the sender's stack and async context, as a network would. */
const later = withIsolatedContext(soon);

/** The routers of the calls of one store. */
export class CallRouters {
  readonly #routers = new Map<string, CallRouter>();
  readonly #ticking = new Set<CallRouter>();
  readonly #budget = new QueueBudget();

  connect(id: string, listener: CallLinkListener, clock: Clock): CallLink {
    const opened = new Set<CallRouter>();
    let isClosed = false;
    const peer: CallPeer = { id, owner: '', send: (frame) => later(() => void (isClosed || listener.receive(frame))) };
    return {
      open: (call) => {
        const router = this.#routerOf(call, clock);
        if (opened.has(router)) return;
        opened.add(router);
        later(() => void (isClosed || listener.up(call)));
      },
      send: (frame: PeerFrame) => {
        const router = this.#routerOf(frame.call, clock);
        // Callers give up immediately here, so they get no answer while a standby is about to take over.
        if (frame.kind === 'check' && router.isHandingOver) return;
        router.receive(peer, frame, clock.monotonicMs());
        this.#keepTicking(router, clock);
      },
      close: async () => {
        isClosed = true;
        for (const router of opened) {
          router.disconnect(peer, clock.monotonicMs());
          this.#keepTicking(router, clock);
        }
      },
    };
  }

  #routerOf(call: string, clock: Clock): CallRouter {
    let router = this.#routers.get(call);
    if (router === undefined) {
      router = new CallRouter(call, { absentSinceMs: clock.monotonicMs(), budget: this.#budget });
      this.#routers.set(call, router);
    }
    return router;
  }

  #keepTicking(router: CallRouter, clock: Clock): void {
    if (this.#ticking.has(router) || !router.needsTicks) return;
    this.#ticking.add(router);
    clock.after(CALL_LIMITS.tickMs, () => {
      this.#ticking.delete(router);
      router.tick(clock.monotonicMs());
      this.#keepTicking(router, clock);
    });
  }
}
