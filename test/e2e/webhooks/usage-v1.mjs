// The contract of the webhooks example as it was before version 2.
import { schema, topic } from 'trunkline';
import { z } from 'zod';

export const Usage = topic('usage', schema(z.object({ calls: z.number() })));
