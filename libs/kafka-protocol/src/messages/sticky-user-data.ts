// The subscription user data of Kafka's sticky assignors. It has no version prefix.
import { message } from '../api.js';
import { type Decoded, array, int32, since, string, struct } from '../schema.js';

/** For the eager sticky assignor: the member's previous assignment and, from version 1, its generation. */
export const StickyUserData = message({
  name: 'StickyUserData',
  versions: [0, 1],
  flexibleFrom: Infinity,
  type: struct({
    previousAssignment: array(struct({ topic: string, partitions: array(int32) })),
    generation: since(1, int32, -1),
  }),
});

/** For the cooperative sticky assignor: the generation. The assignment is in the subscription's owned partitions. */
export const CooperativeStickyUserData = message({
  name: 'CooperativeStickyUserData',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({ generation: int32 }),
});
export type CooperativeStickyUserData = Decoded<typeof CooperativeStickyUserData>;
