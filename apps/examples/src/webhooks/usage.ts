// The example of a change of shape in docs/changing.md.
import { schema, topic, versioned } from 'trunkline';
import { z } from 'zod';

const V1 = z.object({ calls: z.number() });
const V2 = z.object({ units: z.number() });

export const Usage = topic(
  'usage',
  versioned(schema(V1)).next(schema(V2), (v1) => ({ units: v1.calls })),
);

export type Usage = z.infer<typeof V2>;
