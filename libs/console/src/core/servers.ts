import type { BusEngine } from '@trunkline/bus/engine';
import { KafkaClient } from '@trunkline/kafka-client';

/** The engine itself, or the two that it combines. */
export function enginesOf(engine: BusEngine): readonly BusEngine[] {
  const engines = engine.capabilities.combination?.engines;
  return engines === undefined ? [engine] : [engines.topics, engines.rest];
}

/** The one of {@link enginesOf} that stores a channel. */
export async function engineFor(engine: BusEngine, channel: string): Promise<BusEngine> {
  const { combination } = engine.capabilities;
  return combination === undefined ? engine : combination.engines[await combination.locate(channel)];
}

/** The engine's client, if it speaks the Kafka protocol. Throws while the engine is not connected. */
export function kafkaOf(engine: Pick<BusEngine, 'native'>): KafkaClient | undefined {
  const native = engine.native?.();
  return native instanceof KafkaClient ? native : undefined;
}
