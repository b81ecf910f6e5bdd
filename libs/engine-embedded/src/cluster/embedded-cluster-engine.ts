import { TrunklineError } from '@trunkline/bus/engine';
import { EmbeddedEngine } from '../engine.js';
import type { EmbeddedClusterOptions } from '../options.js';
import { EmbeddedCluster } from './embedded-cluster.js';

/** An engine with its own in-process cluster, which starts and stops with the engine. */
export class EmbeddedClusterEngine extends EmbeddedEngine {
  readonly #started: { cluster?: EmbeddedCluster };

  constructor(options: EmbeddedClusterOptions) {
    const started: { cluster?: EmbeddedCluster } = {};
    super(options, async (logger) => {
      const cluster = await EmbeddedCluster.start({ ...options, logger });
      started.cluster = cluster;
      return { host: cluster, end: () => cluster.close() };
    });
    this.#started = started;
  }

  /** The cluster, for crashing and partitioning its nodes. Throws `CLOSED` before the engine has started. */
  get cluster(): EmbeddedCluster {
    const { cluster } = this.#started;
    if (cluster === undefined)
      throw new TrunklineError('CLOSED', 'the cluster does not exist until the engine has started');
    return cluster;
  }
}
