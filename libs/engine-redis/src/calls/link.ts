import { randomBytes } from 'node:crypto';
import { type CallLink, type CallLinkListener, type TrunklineError, waitAtMost } from '@trunkline/bus/engine';
import type { PeerFrame } from '@trunkline/call-router';
import { ExponentialBackoff, type Timer } from '@trunkline/kernel';
import { withIsolatedContext } from '@trunkline/platform';
import { asTrunklineError } from '../errors.js';
import type { RedisSettings } from '../options.js';
import { BufferDisposal } from './buffer-disposal.js';
import type { RouterServers } from './router-servers.js';
import { Session } from './session.js';

const REOPEN_BACKOFF = { initialMs: 10, maxMs: 250 } as const;
/** How often a user without the permissions for a router checks them again. */
const UNROUTED_RETRY_MS = 10_000;
/** How long `close` waits for Redis to take the last frames. */
const CLOSE_MS = 1_000;

/** What a link knows about one call. */
interface Route {
  readonly call: string;
  readonly backoff: ExponentialBackoff;
  /** The latest one, which may be opening or have ended. */
  session: Session | undefined;
  state: 'down' | 'up' | 'unrouted';
  timer: Timer | undefined;
  /** It has been up before. */
  isResumed: boolean;
  isDamaged: boolean;
}

/** Keeps one session open for each call of a bus. See docs/internals/calls-redis.md. */
export class RedisCallLink implements CallLink {
  readonly #routes = new Map<string, Route>();
  readonly #isolated = withIsolatedContext((run: () => void) => run());
  readonly #disposal = new BufferDisposal();
  #isClosed = false;

  constructor(
    private readonly settings: RedisSettings,
    /** Throws while the engine is not running. */
    private readonly servers: () => RouterServers,
    private readonly id: string,
    private readonly listener: CallLinkListener,
  ) {}

  open(call: string): void {
    if (this.#isClosed || this.#routes.has(call)) return;
    const route: Route = {
      call,
      backoff: new ExponentialBackoff(REOPEN_BACKOFF),
      session: undefined,
      state: 'down',
      timer: undefined,
      isResumed: false,
      isDamaged: false,
    };
    this.#routes.set(call, route);
    this.#isolated(() => queueMicrotask(() => void this.#connect(route)));
  }

  send(frame: PeerFrame): void {
    const route = this.#routes.get(frame.call);
    if (route?.state === 'up') route.session!.send(frame);
  }

  /** A session copies the bodies of its frames in a tick or an immediate that `send` has already scheduled. */
  free(buffer: ArrayBuffer): void {
    this.#disposal.add(buffer);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const routes = [...this.#routes.values()];
    this.#routes.clear();
    for (const { timer } of routes) timer?.cancel();
    await waitAtMost(this.settings.clock, CLOSE_MS, Promise.all(routes.map(async ({ session }) => session?.drain())));
    for (const { session } of routes) session?.close();
  }

  async #connect(route: Route): Promise<void> {
    try {
      const servers = this.servers();
      const server = await servers.find(route.call);
      if (this.#isClosed) return;
      if (server === undefined) return this.#unrouted(route);
      const name = randomBytes(12).toString('base64url');
      const options = { call: route.call, process: this.id, name, countUnanswered: this.#countUnanswered };
      const session: Session = new Session(servers.context, server, options, {
        receive: (frame) => {
          if (!this.#isClosed) this.listener.receive(frame);
        },
        ended: (error, isDamaged) => {
          route.isDamaged = isDamaged;
          this.#down(route, error);
        },
        unsent: (frames) => {
          if (route.session === session) this.#return(frames);
        },
      });
      route.session = session;
      await session.open(route, () => this.#up(route));
    } catch (reason) {
      this.#down(route, asTrunklineError(reason, this.settings.where));
    }
  }

  readonly #countUnanswered = (): number => {
    let count = 0;
    for (const { session } of this.#routes.values()) count += session?.unanswered ?? 0;
    return count;
  };

  #up(route: Route): void {
    if (this.#isClosed) return;
    route.state = 'up';
    route.isResumed = true;
    route.isDamaged = false;
    route.backoff.reset();
    this.listener.up(route.call);
  }

  #down(route: Route, error: TrunklineError): void {
    if (this.#isClosed) return;
    route.state = 'down';
    this.#retry(route, route.backoff.next());
    this.#isolated(() => this.listener.down(route.call, error));
  }

  #unrouted(route: Route): void {
    this.#retry(route, UNROUTED_RETRY_MS);
    if (route.state === 'unrouted') return;
    route.state = 'unrouted';
    this.listener.unrouted(route.call);
  }

  #retry(route: Route, delayMs: number): void {
    this.#isolated(() => void (route.timer = this.settings.clock.after(delayMs, () => void this.#connect(route))));
  }

  /** Otherwise the bus would have to assume that these requests may have run. */
  #return(frames: readonly PeerFrame[]): void {
    this.#isolated(() => {
      for (const frame of frames) {
        if (frame.kind !== 'request' || this.#isClosed) continue;
        this.listener.receive({ kind: 'refused', call: frame.call, id: frame.id, reason: 'returned' });
      }
    });
  }
}
