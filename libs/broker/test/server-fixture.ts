import { type Logger, concatBytes } from '@trunkline/kernel';
import { ApiVersions, FindCoordinator, Heartbeat, Metadata, encodeRequest, errorCode } from '@trunkline/kafka-protocol';
import { InProcessNetwork, ManualClock, ManualLink } from '@trunkline/test-support';
import { type HandlerResponse, handler } from '../src/server/handler.js';
import { MemoryBudget } from '../src/server/memory-budget.js';
import { BrokerMetrics } from '../src/server/metrics.js';
import type { RequestContext } from '../src/server/request-context.js';
import { Router } from '../src/server/router.js';
import { Scheduler } from '../src/server/scheduler.js';
import { SERVER_LIMITS, type ServerLimits } from '../src/config/server-limits.js';
import { Server } from '../src/server/server.js';

type HeartbeatResponse = HandlerResponse<typeof Heartbeat>;

/**
 * A server without a broker. The test controls when Heartbeat and the overlapping FindCoordinator respond; Metadata
 * responds immediately.
 */
export class ServerFixture {
  readonly clock = new ManualClock();
  readonly metrics = new BrokerMetrics();
  readonly lines: string[] = [];
  readonly defects: Error[] = [];
  /** What the scheduler has deferred to the next iteration of the event loop. */
  readonly deferred: (() => void)[] = [];
  readonly waiting: {
    readonly key: string;
    readonly context: RequestContext;
    respond(): void;
    fail(reason: Error): void;
  }[] = [];
  heartbeat: () => HeartbeatResponse | Promise<HeartbeatResponse> = () => ({ errorCode: 0 });
  readonly server: Server;
  #correlationId = 0;

  /** `serving: false`: requests wait until `server.serve()`. */
  constructor(limits: Partial<ServerLimits> & { heapBytesMax?: number; socketsMax?: number } = {}, serving = true) {
    const line = (message: string): void => void this.lines.push(message);
    const logger: Logger = { debug: line, info: line, warn: line, error: line };
    const handlers = [
      handler({
        api: ApiVersions,
        handle: () => ({ errorCode: 0, apiKeys: [] }),
        failed: () => ({ errorCode: -1, apiKeys: [] }),
      }),
      handler({
        api: Metadata,
        handle: () => ({ brokers: [], clusterId: 'c', topics: [] }),
        failed: () => ({ brokers: [], topics: [] }),
      }),
      handler({
        api: Heartbeat,
        handle: ({ groupId }, _components, context) =>
          groupId === 'park' ? this.#parked('heartbeat', context, { errorCode: 0 }) : this.heartbeat(),
        failed: (_request, error) => ({ errorCode: errorCode(error.code) }),
      }),
      handler({
        api: FindCoordinator,
        overlaps: true,
        handle: ({ key }, _components, context) =>
          this.#parked(key, context, { errorCode: 0, nodeId: 1, host: 'h', port: 1 }),
        failed: () => ({ errorCode: -1, nodeId: -1, host: '', port: -1 }),
      }),
    ];
    const { metrics, clock } = this;
    const all = { ...SERVER_LIMITS, ...limits };
    const router = new Router({
      requestHeapBytesMax: all.requestHeapBytesMax,
      heap: new MemoryBudget(limits.heapBytesMax ?? Infinity),
      handlers,
      components: undefined,
      clock,
      metrics,
      logger,
      onDefect: (defect) => void this.defects.push(defect),
    });
    const network = new InProcessNetwork();
    const results = new MemoryBudget(all.queuedResponseBytesMax);
    const scheduler = new Scheduler(clock, (run) => void this.deferred.push(run));
    const { socketsMax } = limits;
    this.server = new Server({
      router,
      limits: all,
      metrics,
      network,
      clock,
      logger,
      responses: results,
      scheduler,
      socketsMax,
    });
    if (serving) this.server.serve();
  }

  connect(remote?: string): ManualLink {
    const link = new ManualLink(remote);
    this.server.accept(link, 'PLAINTEXT');
    return link;
  }

  heartbeatFrame(groupId = '', extraBytes = 0): Uint8Array {
    const body = { groupId, generationId: 1, memberId: 'm'.repeat(extraBytes) };
    return concatBytes(encodeRequest(Heartbeat, 0, { correlationId: this.#correlationId++, clientId: 'test' }, body));
  }

  find(key: string): Uint8Array {
    return concatBytes(
      encodeRequest(FindCoordinator, 0, { correlationId: this.#correlationId++, clientId: 'test' }, { key }),
    );
  }

  async respond(key: string): Promise<void> {
    this.waiting.find((waiting) => waiting.key === key)!.respond();
    await settled();
  }

  #parked<T>(key: string, context: RequestContext, body: T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ key, context, respond: () => resolve(body), fail: reject });
    });
  }
}

/** Resolves in the next iteration of the event loop. */
export const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
export const SECOND = 1_000;
