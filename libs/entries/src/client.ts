export * from '@trunkline/client';
// The Node implementations of the ports that `new KafkaClient()` takes.
export type { Clock, LogFields, Logger, Network, Random } from '@trunkline/kernel';
export {
  NodeNetwork,
  TlsNetwork,
  compression,
  crc32c,
  nodeClock,
  nodeRandom,
  nodeScramHashes,
  stderrLogger,
} from '@trunkline/platform';
