import type { MetadataDelta, MetadataManager } from '@trunkline/broker-metadata';

/** Calls `run` after each matching change. Unlike in a listener, `metadata.image` then includes the change. */
export function afterMetadataChange(
  metadata: MetadataManager,
  matches: (delta: MetadataDelta) => boolean,
  run: () => void,
): Promise<void> {
  let isDue = false;
  metadata.watchImage(() => {
    if (!isDue) return;
    isDue = false;
    run();
  });
  return metadata.subscribe((delta) => void (isDue ||= matches(delta)));
}
