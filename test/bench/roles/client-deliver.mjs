// The `deliver` workload of library-client.mjs on the client alone: the process sends the same JSON to itself and
// matches each delivery by its id.
import { Arrivals, args, timeOperations, sendToParent } from '../lib/measure.mjs';
import { open } from '../clients/trunkline.mjs';

const { port, topic, count, warm, inFlight } = args();
const payload = { id: 1, p: 'x'.repeat(80) };
const arrivals = new Arrivals();
const client = await open({ port, group: 'bench-deliver' });
await client.consume(topic, { from: 'earliest' }, (value) => {
  const { id } = JSON.parse(Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString());
  arrivals.markArrived(id);
});
let ids = 0;
const operation = () => {
  const id = ids++;
  const delivered = arrivals.waitFor(id);
  return Promise.all([client.send(topic, Buffer.from(JSON.stringify({ ...payload, id }))), delivered]);
};
await timeOperations(warm, inFlight, operation);
const cpu = process.cpuUsage();
const result = await timeOperations(count, inFlight, operation);
const { user, system } = process.cpuUsage(cpu);
sendToParent({ ...result, cpuUs: (user + system) / count });
