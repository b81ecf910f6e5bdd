import type { CallLink, CallLinkListener } from '@trunkline/bus/engine';
import type { RouterFrame } from '@trunkline/call-router';
import { CallClient, type KafkaCluster } from '@trunkline/kafka-client';
import { withIsolatedContext } from '@trunkline/platform';
import { asTrunklineError } from '../errors.js';
import { frameWithSizeLimitFix } from '../size-limit.js';

/**
 * Runs a listener outside the async context in which the socket was opened, which the socket's callbacks would inherit.
 */
const isolated = withIsolatedContext((run: () => void) => run());

/** The links of an engine to the brokers that route calls. */
export class CallLinks {
  readonly #open = new Set<CallLink>();

  constructor(
    private readonly cluster: KafkaCluster,
    private readonly maxMessageBytes: number,
    /**
     * Called when the cluster is reachable again after the connection to a call's router was lost. The cluster may have
     * restarted without its topics.
     */
    private readonly onReconnect: (call: string) => void,
  ) {}

  connect(id: string, listener: CallLinkListener): CallLink {
    const disconnected = new Set<string>();
    const reached = (call: string, state: 'up' | 'unrouted'): void => {
      if (disconnected.delete(call)) this.onReconnect(call);
      listener[state](call);
    };
    const client = new CallClient(this.cluster, id, {
      up: (call) => isolated(() => reached(call, 'up')),
      down: (call, error) => {
        // NOT_LEADER_OR_FOLLOWER counts as a disconnect, because a broker that stops gracefully first gives up its
        // calls, and may have restarted before the next connection attempt.
        if (error.is('DISCONNECTED', 'UNREACHABLE', 'TIMED_OUT', 'NOT_LEADER_OR_FOLLOWER')) disconnected.add(call);
        isolated(() => listener.down(call, asTrunklineError(error)));
      },
      unrouted: (call) => isolated(() => reached(call, 'unrouted')),
      receive: withIsolatedContext((frames: readonly RouterFrame[]) => {
        for (const frame of frames) listener.receive(frameWithSizeLimitFix(frame, this.maxMessageBytes));
      }),
    });
    const link: CallLink = {
      open: (call) => client.open(call),
      send: (frame) => client.send(frame),
      close: () => client.close().finally(() => this.#open.delete(link)),
    };
    this.#open.add(link);
    return link;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#open].map((link) => link.close()));
  }
}
