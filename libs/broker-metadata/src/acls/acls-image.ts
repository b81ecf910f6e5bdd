import { invariant } from '@trunkline/kernel';
import { PersistentMap } from '../image/persistent-map.js';
import { ACL_PATTERN_TYPES, ACL_WILDCARD, type AclRecord, type RemoveAclRecord, patternKey } from './acl.js';

/** Up to this many items, a scan is cheaper than an index. */
const SCANNED_MAX = 16;

/** An index of each long list, which is built when a decision first needs it. */
const byPrincipal = new WeakMap<readonly AclRecord[], ReadonlyMap<string, readonly AclRecord[]>>();

/** The ACLs of an image, indexed by resource pattern. A change costs no more than the patterns that it touches. */
export class AclsImage implements Iterable<AclRecord> {
  static readonly EMPTY = new AclsImage(PersistentMap.empty(), PersistentMap.empty(), new Map());

  private constructor(
    private readonly byId: PersistentMap<AclRecord>,
    private readonly byPattern: PersistentMap<readonly AclRecord[]>,
    /** The number of prefixed ACLs by the length of their prefix. Only these lengths of a name are looked up. */
    private readonly prefixLengths: ReadonlyMap<number, number>,
  ) {}

  get size(): number {
    return this.byId.size;
  }

  [Symbol.iterator](): Iterator<AclRecord> {
    return this.byId.values();
  }

  /**
   * The ACLs that apply to a resource: by its name, by a prefix of it, or by the wildcard.
   *
   * @param principals Only their ACLs are returned, at a cost that does not depend on the others'. Default: all.
   */
  applyingTo(resourceType: number, name: string, principals?: readonly string[]): readonly AclRecord[] {
    const lists = this.#listsOf(resourceType, name);
    return principals === undefined ? lists.flat() : lists.flatMap((acls) => ofPrincipals(acls, principals));
  }

  /** Whether an ACL of any principal applies to a resource. */
  covers(resourceType: number, name: string): boolean {
    return this.#listsOf(resourceType, name).length > 0;
  }

  #listsOf(resourceType: number, name: string): readonly (readonly AclRecord[])[] {
    const { literal, prefixed } = ACL_PATTERN_TYPES;
    const keys = [patternKey(resourceType, literal, name), patternKey(resourceType, literal, ACL_WILDCARD)];
    for (const length of this.prefixLengths.keys()) {
      if (length <= name.length) keys.push(patternKey(resourceType, prefixed, name.slice(0, length)));
    }
    return keys.map((key) => this.byPattern.get(key)).filter((acls) => acls !== undefined);
  }

  /** Returns the image after these records. */
  apply(records: readonly (AclRecord | RemoveAclRecord)[]): AclsImage {
    const ids = new Map<string, AclRecord | undefined>();
    const patterns = new Map<string, { readonly added: AclRecord[]; readonly removed: Set<AclRecord> }>();
    const lengths = new Map(this.prefixLengths);
    for (const record of records) {
      const isCreation = record.kind === 'acl';
      const acl = isCreation ? record : (ids.get(record.id) ?? this.byId.get(record.id));
      invariant(acl !== undefined, 'an ACL exists before it is deleted');
      ids.set(acl.id, isCreation ? acl : undefined);
      const key = patternKey(acl.resourceType, acl.patternType, acl.resourceName);
      const ofPattern = patterns.getOrInsertComputed(key, () => ({ added: [], removed: new Set() }));
      if (isCreation) ofPattern.added.push(acl);
      else ofPattern.removed.add(acl);
      if (acl.patternType !== ACL_PATTERN_TYPES.prefixed) continue;
      const count = (lengths.get(acl.resourceName.length) ?? 0) + (isCreation ? 1 : -1);
      if (count > 0) lengths.set(acl.resourceName.length, count);
      else lengths.delete(acl.resourceName.length);
    }
    // One pattern may have every ACL, and a start replays each change. Copying an array is cheap; rehashing it is not.
    const changes = Array.from(patterns, ([key, { added, removed }]) => {
      const acls = without((this.byPattern.get(key) ?? []).concat(added), removed);
      return [key, acls.length === 0 ? undefined : acls] as const;
    });
    return new AclsImage(this.byId.changed(ids), this.byPattern.changed(changes), lengths);
  }
}

/** May modify `acls`. */
function without(acls: AclRecord[], removed: ReadonlySet<AclRecord>): readonly AclRecord[] {
  if (removed.size > SCANNED_MAX) return acls.filter((acl) => !removed.has(acl));
  for (const acl of removed) acls.splice(acls.indexOf(acl), 1);
  return acls;
}

function ofPrincipals(acls: readonly AclRecord[], principals: readonly string[]): readonly AclRecord[] {
  if (acls.length <= SCANNED_MAX) return acls.filter(({ principal }) => principals.includes(principal));
  const index = byPrincipal.get(acls) ?? indexByPrincipal(acls);
  return principals.flatMap((principal) => index.get(principal) ?? []);
}

function indexByPrincipal(acls: readonly AclRecord[]): ReadonlyMap<string, readonly AclRecord[]> {
  const index = Map.groupBy(acls, ({ principal }) => principal);
  byPrincipal.set(acls, index);
  return index;
}

/** Returns the ACLs after these records, or undefined if none is left. */
export function applyAcls(
  before: AclsImage | undefined,
  records: readonly (AclRecord | RemoveAclRecord)[],
): AclsImage | undefined {
  if (records.length === 0) return before;
  const after = (before ?? AclsImage.EMPTY).apply(records);
  return after.size === 0 ? undefined : after;
}
