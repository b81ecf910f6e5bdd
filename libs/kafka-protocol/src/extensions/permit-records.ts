// The records of __trunkline_permits.
import { recordMessage } from '../api.js';
import { int32, int64, string, struct, tagged } from '../schema.js';

const FORMAT = { versions: [0, 0], flexibleFrom: 0 } as const;

/**
 * One acquired permit of a rate limit. `sequence` is unique among the unexpired permits of a partition. The sequence -1
 * marks the debt of a named limit instead, which is paid at `expiresAtMs`.
 */
export const RatePermitKey = recordMessage({
  ...FORMAT,
  key: 0,
  name: 'RatePermitKey',
  type: struct({ groupId: string, name: string, sequence: int64 }),
});

export const RatePermitValue = recordMessage({
  ...FORMAT,
  key: 0,
  name: 'RatePermitValue',
  type: struct({
    expiresAtMs: int64,
    /** For a debt: when it last changed. Absent in a record that a snapshot of release 0.10.0 has rewritten. */
    changedAtMs: tagged(0, int64),
  }),
});

/** A holder of concurrency permits. A tombstone means that it has none. */
export const PermitHolderKey = recordMessage({
  ...FORMAT,
  key: 1,
  name: 'PermitHolderKey',
  type: struct({ groupId: string, holderId: string }),
});

export const PermitHolderValue = recordMessage({
  ...FORMAT,
  key: 1,
  name: 'PermitHolderValue',
  type: struct({ held: int32, sequence: int64, leaseMs: int32 }),
});
