// A worker whose process is killed by its first job.
const [system, url, name] = process.argv.slice(2);
const crash = () => void process.kill(process.pid, 'SIGKILL');

if (system === 'bullmq') {
  const { Worker } = await import('bullmq');
  await new Worker(name, crash, { connection: { url }, lockDuration: 500, stalledInterval: 500 }).waitUntilReady();
} else {
  const { Bus, json, queue } = await import('@trunkline/bus');
  const { nodeClock: clock, nodeRandom: random } = await import('@trunkline/platform');
  const engine = url.startsWith('redis')
    ? (await import('@trunkline/engine-redis')).redis({ url })
    : (await import('@trunkline/engine-kafka')).kafka({ brokers: [url] });
  const bus = new Bus({ service: 'crashing', engine, clock, random });
  bus.work(queue(name, json(), { tracked: true, retry: { attempts: 1 }, leaseMs: 2_000 }), crash);
  await bus.start();
}
