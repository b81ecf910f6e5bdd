import { ApiError, type Decision, type NodeId, type ReplicatedState, type Uuid } from '@trunkline/kernel';
import { checkFeatures } from './broker-registration.js';
import type { ControllerImage } from '../../image/image.js';
import { controllerOf } from '../../image/record-conversions.js';
import type { Endpoint, FeatureRange, MetadataRecord } from '../../records.js';

/** The registration that a controller sends when it starts. */
export interface ControllerRegistration {
  readonly controllerId: NodeId;
  /** New at each start of the process. */
  readonly incarnationId: Uuid;
  readonly endPoints: readonly Endpoint[];
  readonly features: readonly FeatureRange[];
}

/** The maximum number of controller ids that can ever register: far more than five voters and their replacements. */
export const CONTROLLERS_MAX = 100;

/**
 * The registered controllers (KIP-919). Each registers soon after its first start, which proves that it has run before.
 */
export class Controllers implements ReplicatedState<MetadataRecord>, Iterable<ControllerImage> {
  readonly #byId = new Map<NodeId, ControllerImage>();

  get size(): number {
    return this.#byId.size;
  }

  get(id: NodeId): ControllerImage | undefined {
    return this.#byId.get(id);
  }

  [Symbol.iterator](): IterableIterator<ControllerImage> {
    return this.#byId.values();
  }

  replay(record: MetadataRecord): void {
    if (record.kind === 'register-controller') this.#byId.set(record.controllerId, controllerOf(record));
  }

  /**
   * Registers a controller. Registering the same incarnation again changes nothing. Throws UNSUPPORTED_VERSION if it
   * does not support the cluster's feature levels, and INVALID_REGISTRATION beyond {@link CONTROLLERS_MAX}.
   */
  register(
    registration: ControllerRegistration,
    levels: Iterable<readonly [string, number]>,
  ): Decision<MetadataRecord, void> {
    const { controllerId, incarnationId, features } = registration;
    const known = this.#byId.get(controllerId);
    if (known?.incarnationId === incarnationId) return { records: [], response: undefined };
    checkFeatures(`Controller ${controllerId}`, features, levels);
    if (known === undefined && this.#byId.size >= CONTROLLERS_MAX) {
      throw new ApiError(
        'INVALID_REGISTRATION',
        `${CONTROLLERS_MAX} controllers are already registered, which is the maximum`,
      );
    }
    return { records: [{ kind: 'register-controller', ...registration }], response: undefined };
  }
}
