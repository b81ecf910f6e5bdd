import type { AclResourceType, AclsImage, MetadataImage } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { addressBytes, addressText } from '../core/host-address.js';
import type { AuditLog } from './audit-log.js';
import { type Policy, type Subject, mayWriteSomeTopic, permittedOperations } from './permissions.js';

/** The estimated heap of all cached decisions. Clients choose the names, so the cache is emptied when it is full. */
const CACHE_BYTES_MAX = 8 * 1024 * 1024;
const DECISION_BYTES = 80;
const SUBJECT_BYTES = 1024;

/** The cached decisions about one subject. */
interface Decisions extends Subject {
  readonly operations: Partial<Record<AclResourceType, Map<string, number>>>;
  writesSomeTopic: boolean | undefined;
}

/** Decides by the ACLs of the current metadata image, and caches its decisions until they change. */
export class Authorizer {
  /** Whether this node has applied every ACL that existed when it started. */
  isLoaded: boolean;
  readonly #superUsers: ReadonlySet<string>;
  /** By principal, and then by the client's host. */
  readonly #cache = new Map<string, Map<string, Decisions>>();
  #cacheBytes = 0;
  #policy: Policy;
  #aclsOffset = 0;

  constructor(
    config: BrokerConfig,
    readonly metadata: { readonly image: MetadataImage },
    readonly audit: AuditLog,
  ) {
    this.isLoaded = config.cluster.isAlone;
    this.#superUsers = new Set((config.text('super.users') ?? '').split(';').map((principal) => principal.trim()));
    this.#policy = { acls: undefined, allowsUnlisted: config.flag('allow.everyone.if.no.acl.found') };
  }

  /** A metadata offset that increases when the ACLs change. */
  get aclsOffset(): number {
    this.#follow(this.metadata.image.acls);
    return this.#aclsOffset;
  }

  isSuperUser(principal: string): boolean {
    return this.#superUsers.has(principal);
  }

  /** The operations that ACLs allow on a resource, as bits. Super users are the caller's concern. */
  operations(principal: string, clientHost: string, type: AclResourceType, name: string): number {
    const decisions = this.#decisionsOf(principal, clientHost);
    const byName = (decisions.operations[type] ??= new Map());
    let bits = byName.get(name);
    if (bits === undefined) {
      bits = permittedOperations(this.#policy, decisions, type, name);
      byName.set(name, bits);
      this.#cacheBytes += DECISION_BYTES + 2 * name.length;
    }
    return bits;
  }

  mayWriteSomeTopic(principal: string, clientHost: string): boolean {
    const decisions = this.#decisionsOf(principal, clientHost);
    return (decisions.writesSomeTopic ??= mayWriteSomeTopic(this.#policy, decisions));
  }

  #decisionsOf(principal: string, clientHost: string): Decisions {
    this.#follow(this.metadata.image.acls);
    if (this.#cacheBytes > CACHE_BYTES_MAX) this.#clearCache();
    const known = this.#cache.get(principal)?.get(clientHost);
    if (known !== undefined) return known;
    const host = addressText(addressBytes(clientHost));
    const decisions: Decisions = { principal, host, operations: {}, writesSomeTopic: undefined };
    this.#cache.getOrInsert(principal, new Map()).set(clientHost, decisions);
    this.#cacheBytes += SUBJECT_BYTES + 2 * principal.length;
    return decisions;
  }

  #follow(acls: AclsImage | undefined): void {
    if (acls === this.#policy.acls) return;
    this.#policy = { ...this.#policy, acls };
    this.#aclsOffset = this.metadata.image.endOffset;
    this.#clearCache();
  }

  #clearCache(): void {
    this.#cache.clear();
    this.#cacheBytes = 0;
  }
}
