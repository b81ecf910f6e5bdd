import type { MetadataImage } from './image.js';

/** The features that select a client protocol. */
export type ProtocolFeature = 'transaction.version' | 'group.version' | 'share.version';

/** The finalized level of a feature, or 0 if it is disabled. It can change while the broker runs. */
export function featureLevel(image: Pick<MetadataImage, 'features'>, feature: ProtocolFeature): number {
  return image.features.get(feature) ?? 0;
}

/**
 * Whether every broker implements transactions. This is false only while a broker of a release without them is
 * registered. As in Kafka, `transaction.version` 0 selects the original protocol and does not turn transactions off.
 */
export function transactionsAvailable(image: Pick<MetadataImage, 'features' | 'brokers'>): boolean {
  if (featureLevel(image, 'transaction.version') > 0) return true;
  return [...image.brokers.values()].every(({ features }) =>
    features.some(({ name }) => name === 'transaction.version'),
  );
}
