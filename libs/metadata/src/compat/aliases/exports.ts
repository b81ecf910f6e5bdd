import type { ReadIntegerConfig } from '../../config/related-configs.js';
import type { ValidateOnlyOptions } from '../../controller/controller.js';
import type { LivenessContext } from '../../controller/nodes/broker-registration.js';
import type { PartitionUpdate } from '../../controller/partitions/partition-changes.js';
import { fullDelta } from '../../image/image-loader.js';

/** @deprecated Use {@link fullDelta}. */
export const wholeDelta: typeof fullDelta = fullDelta;

/** @deprecated Use {@link LivenessContext}. */
export type Heard = LivenessContext;

/** @deprecated Use {@link PartitionUpdate}. */
export type PartitionWish = PartitionUpdate;

/** @deprecated Use {@link ReadIntegerConfig}. */
export type ReadWhole = ReadIntegerConfig;

/** @deprecated Use {@link ValidateOnlyOptions}. */
export type Rehearsal = ValidateOnlyOptions;
