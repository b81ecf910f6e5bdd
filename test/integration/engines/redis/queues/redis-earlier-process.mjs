// A process of an earlier release, into which the test bundles that release's engine. It runs the commands that it is sent.
import { redis } from '@trunkline/engine-redis';

const engine = redis(JSON.parse(process.argv[2]));
const seen = [];
let hasSubscribed = false;
const commands = {
  start: () => engine.start(),
  ensure: (channel) => engine.ensure([{ channel, partitions: 3, isWork: true }]),
  publish: (channel, value, more) =>
    engine.publish([
      {
        channel,
        key: Buffer.from('k'),
        value: Buffer.from(value),
        headers: new Map([['h', Buffer.from('é')]]),
        ...more,
      },
    ]),
  subscribe: async (channel, mode) => {
    const options = { channels: [channel], mode, order: 'key', concurrency: 1, from: 'earliest' };
    await engine.subscribe(options, async ({ value }) => void seen.push(Buffer.from(value).toString()));
    hasSubscribed = true;
  },
  startSubscribing: (channel, mode) => void commands.subscribe(channel, mode).catch(() => {}),
  seen: () => ({ seen, hasSubscribed }),
};

process.on('message', async ([name, ...args]) => process.send({ result: await commands[name](...args) }));
process.on('disconnect', () => void engine.close());
