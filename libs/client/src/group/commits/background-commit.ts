import { OffsetCommit } from '@trunkline/protocol';
import type { BodyOf, BrokerResponse, ClusterPush, PushOptions, PushSubscription } from '../../cluster/cluster.js';

/** An OffsetCommit on the coordinator's push connection, where it shares socket writes with other frames. */
export class BackgroundCommit {
  /** Resolves with undefined if the broker has not run the request and never will, so it is safe to send it elsewhere. */
  readonly response: Promise<BrokerResponse<typeof OffsetCommit> | undefined>;
  #subscription: PushSubscription | undefined;

  constructor(push: ClusterPush, nodeId: number, body: BodyOf<typeof OffsetCommit>, options: PushOptions) {
    this.response = new Promise((resolve, reject) => {
      this.#subscription = push.sendInBackground(nodeId, OffsetCommit, body, options, {
        response: resolve,
        ended: (error) => (error === undefined ? resolve(undefined) : reject(error)),
      });
      if (this.#subscription === undefined) resolve(undefined);
    });
  }

  /** Ends the deferral of the request and of its response. */
  expedite(): void {
    this.#subscription?.stop();
  }
}
