import { EmbeddedBroker } from 'trunkline/embedded';

export function startKafka(): Promise<EmbeddedBroker> {
  return EmbeddedBroker.start({ memory: true, set: { 'num.partitions': '1' } });
}
