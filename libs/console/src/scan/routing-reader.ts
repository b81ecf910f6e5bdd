import type { BusEngine } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';
import { engineFor, enginesOf, kafkaOf } from '../core/servers.js';
import { EngineWindowReader } from './engine-reader.js';
import { KafkaWindowReader } from './kafka-reader.js';
import type { WindowReader } from './window-reader.js';

/** Reads each window from the server that stores its channel. */
export function routingReader(engine: BusEngine, clock: Clock): WindowReader {
  const readers = new Map<BusEngine, WindowReader>();
  for (const each of enginesOf(engine)) {
    const kafka = kafkaOf(each);
    readers.set(each, kafka === undefined ? new EngineWindowReader(each, clock) : new KafkaWindowReader(kafka.cluster));
  }
  return {
    read: async (window, ...rest) => await readers.get(await engineFor(engine, window.channel))!.read(window, ...rest),
    close: () => readers.forEach((reader) => reader.close()),
  };
}
