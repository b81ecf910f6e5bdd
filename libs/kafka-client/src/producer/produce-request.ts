import type { Uuid } from '@trunkline/kernel';
import { type Encodable, Produce } from '@trunkline/kafka-protocol';
import type { BodyOf, TopicImage } from '../cluster/cluster.js';
import type { ProduceRequest, RequestBatch } from './effects.js';
import type { ProducerSettings } from './producer-options.js';

type Body = Encodable<(typeof Produce)['request']>;
type TopicBody = Body['topicData'][number];
type PartitionBody = TopicBody['partitionData'][number];

/** Returns a topic's current ID, or undefined if it has none and must be sent by name. */
export type IdOf = (topic: string) => Uuid | undefined;

const ZERO_ID = 'AAAAAAAAAAAAAAAAAAAAAA';

export function idIn(image: TopicImage | undefined): Uuid | undefined {
  return image === undefined || image.topicId === ZERO_ID ? undefined : image.topicId;
}

export function idsOf({ batches }: ProduceRequest, idOf: IdOf): readonly (Uuid | undefined)[] {
  return batches.map(({ writer }) => idOf(writer.topic));
}

/** The highest Produce version that can address every topic of a request, given their IDs. */
export function versionMaxOf(ids: readonly (Uuid | undefined)[]): number {
  return ids.includes(undefined) ? 12 : Produce.versions[1];
}

/** Builds a Produce body that is valid in every version. `ids` has the topic ID of each batch, in order. */
export function produceBody(
  { batches }: ProduceRequest,
  settings: ProducerSettings,
  ids: readonly (Uuid | undefined)[],
): BodyOf<typeof Produce> {
  const { acks, requestTimeoutMs, transactionalId } = settings;
  const topicData = batches.length === 1 ? [topicOf(batches[0]!, ids[0])] : topicsOf(batches, ids);
  return { transactionalId: transactionalId ?? null, acks, timeoutMs: requestTimeoutMs, topicData };
}

function topicOf({ writer, bytes }: RequestBatch, topicId: Uuid | undefined): TopicBody {
  return { name: writer.topic, topicId, partitionData: [{ index: writer.partition, records: bytes }] };
}

function topicsOf(batches: readonly RequestBatch[], ids: readonly (Uuid | undefined)[]): TopicBody[] {
  const topics = new Map<string, TopicBody & { readonly partitionData: PartitionBody[] }>();
  for (let at = 0; at < batches.length; at++) {
    const { writer, bytes } = batches[at]!;
    const partition = { index: writer.partition, records: bytes };
    const topic = topics.get(writer.topic);
    if (topic !== undefined) topic.partitionData.push(partition);
    else topics.set(writer.topic, { name: writer.topic, topicId: ids[at], partitionData: [partition] });
  }
  return [...topics.values()];
}
