import { api } from '../api.js';
import { array, int16, int32, int8, nullable, string, struct } from '../schema.js';

/** On the wire, a step is its index. `describe` changes nothing, and `commit` rules out a later `cancel`. */
export const DECOMMISSION_STEPS = ['describe', 'start', 'cancel', 'commit', 'finish'] as const;

/** On the wire, a stage is its index. `start`, `commit` and `finish` each lead to the next one. */
export const DECOMMISSION_STAGES = ['none', 'leaving', 'removing', 'removed'] as const;

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** The stage after the step. */
  stage: int8,
  /** The topics that have a replica on the node. */
  topics: array(string),
});

/** DecommissionNode (30052): one step of a node's removal, which the active controller checks and records. */
export const DecommissionNode = api({
  key: 30052,
  name: 'DecommissionNode',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({ nodeId: int32, step: int8 }),
  response,
});
