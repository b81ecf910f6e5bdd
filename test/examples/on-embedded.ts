import { Bus, json, nodeClock, nodeRandom, topic } from 'trunkline/bus';
import { embedded } from 'trunkline/embedded';

export async function main(): Promise<void> {
  const OrderPlaced = topic('orders.placed', json<{ id: number }>());
  const engine = embedded({ dataDir: './.trunkline', listeners: 'PLAINTEXT://127.0.0.1:9092' });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  bus.subscribe(OrderPlaced, (order) => console.log('order', order.id));
  await bus.start();
  await bus.publish(OrderPlaced, { id: 1 });
  console.log('kcat -b', engine.bootstrap, '-t orders.placed -o beginning');
}
