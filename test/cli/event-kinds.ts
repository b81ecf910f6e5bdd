// A topic whose kinds have other codecs than its own, for --contracts.
import { DurationSchema } from '@bufbuild/protobuf/wkt';
import { json, schema, topic } from '@trunkline/bus';
import { proto } from '@trunkline/nest';
import { z } from 'zod';

export const Orders = topic('orders', json(), { partitions: 1, kindHeader: 'type' });
export const Placed = Orders.eventKind('placed', schema(z.object({ id: z.number() })));
export const Delayed = Orders.eventKind('delayed', proto(DurationSchema));
export const channelNames = { prefix: 'dev.' };
