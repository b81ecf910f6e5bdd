// The example in the README of libs/broker.
import { Broker, type BrokerOptions, brokerConfig } from '@trunkline/broker';

export async function startAndStop(platform: Omit<BrokerOptions, 'config'>): Promise<void> {
  const { disk, network, clock, random, logger, crc32c, compression } = platform;
  const config = brokerConfig([{ origin: 'app', values: new Map([['log.dirs', './data']]) }]);
  const broker = await Broker.start({ config, disk, network, clock, random, logger, crc32c, compression });
  await broker.close();
}
