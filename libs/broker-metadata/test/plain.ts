import type { LoadedImage } from '../src/image/image-loader.js';

/** Returns an image's contents in a canonical order, for comparisons. */
export function plain(image: LoadedImage): unknown {
  const byFirst = <T>(pairs: Iterable<readonly [string, T]>): readonly (readonly [string, T])[] =>
    [...pairs].toSorted(([left], [right]) => (left < right ? -1 : 1));
  return {
    topics: byFirst(Array.from(image.topics, (topic) => [topic.name, topic])),
    ids: byFirst(Array.from(image.topics, (topic) => [topic.id, image.topics.byId(topic.id)?.name])),
    partitionCount: image.topics.partitionCount,
    brokers: byFirst(Array.from(image.brokers, ([id, broker]) => [String(id), broker])),
    configs: byFirst(Array.from(image.configs, ([{ type, name }, set]) => [`${type}:${name}`, byFirst(set)])),
    features: byFirst(image.features),
    nextProducerId: image.nextProducerId,
  };
}
