// Contracts whose payloads are at version 2, for the CLI's `--contracts`.
import { queue, schema, topic, versioned } from '@trunkline/bus';
import { z } from 'zod';

export const V1 = schema(z.object({ calls: z.number() }));
const V2 = versioned(V1).next(schema(z.object({ units: z.number() })), ({ calls }) => ({ units: calls }));

export const Usage = topic('usage', V2, { partitions: 1 });
export const Bills = queue('bills', V2, { tracked: true });
export const Refund = Bills.jobKind('refund', V2);
