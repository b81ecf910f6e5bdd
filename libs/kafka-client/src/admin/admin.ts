import type { Cluster } from '../cluster/cluster.js';
import { AdminAcls } from './security/acls.js';
import { type AdminOptions, type AdminSettings, adminSettings } from './admin-options.js';
import type { AdminScope } from './core/admin-call.js';
import { AdminClientQuotas } from './security/client-quotas.js';
import { AdminCluster } from './cluster/admin-cluster.js';
import { AdminConfigs } from './configs.js';
import { AdminDelegationTokens } from './security/delegation-tokens.js';
import { AdminGroups } from './groups/groups.js';
import { AdminOffsets } from './topics/offsets.js';
import { AdminScram } from './security/scram.js';
import { AdminShareGroups } from './groups/share-groups.js';
import { AdminTopics } from './topics/topics.js';
import { AdminTransactions } from './transactions.js';

/**
 * The admin client. Operations are grouped by resource. Every call has a deadline, and retries until then when a
 * leader, coordinator or controller has moved.
 *
 * A call on several items resolves with {@link Outcomes}, one per item. It rejects with a KafkaError if no item got a
 * response (UNREACHABLE, TIMED_OUT, UNSUPPORTED_BROKER with the API's name, ...), if its arguments are invalid, or if
 * its signal or `close` ended it. A call on a single item rejects with that item's error.
 *
 * @example
 * const created = await client.admin().topics.create([{ name: 'orders', partitions: 12 }]);
 * created.check();
 */
export class Admin {
  readonly settings: AdminSettings;
  readonly topics: AdminTopics;
  readonly configs: AdminConfigs;
  readonly groups: AdminGroups;
  readonly shareGroups: AdminShareGroups;
  readonly offsets: AdminOffsets;
  readonly transactions: AdminTransactions;
  readonly cluster: AdminCluster;
  readonly acls: AdminAcls;
  readonly scram: AdminScram;
  readonly delegationTokens: AdminDelegationTokens;
  readonly clientQuotas: AdminClientQuotas;
  readonly #scope: AdminScope;
  readonly #closing = new AbortController();

  /** Throws MISUSE for an invalid option. The admin does not take ownership of the cluster. */
  constructor(cluster: Cluster, options: AdminOptions = {}) {
    this.settings = adminSettings(options);
    const connectionName = `admin-${cluster.ports.random.below(CONNECTION_IDS)}`;
    const scope: AdminScope = { cluster, settings: this.settings, connectionName, closing: this.#closing.signal };
    this.#scope = scope;
    this.topics = new AdminTopics(scope);
    this.configs = new AdminConfigs(scope);
    this.groups = new AdminGroups(scope);
    this.shareGroups = new AdminShareGroups(scope);
    this.offsets = new AdminOffsets(scope);
    this.transactions = new AdminTransactions(scope);
    this.cluster = new AdminCluster(scope);
    this.acls = new AdminAcls(scope);
    this.scram = new AdminScram(scope);
    this.delegationTokens = new AdminDelegationTokens(scope);
    this.clientQuotas = new AdminClientQuotas(scope);
  }

  /** Rejects running calls with CLOSED and closes the admin's connections. Sent requests may still take effect. */
  async close(): Promise<void> {
    this.#closing.abort();
    this.#scope.cluster.closeConnections(this.#scope.connectionName);
    await Promise.resolve();
  }
}

const CONNECTION_IDS = 2 ** 32;
