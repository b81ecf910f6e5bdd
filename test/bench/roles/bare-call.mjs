// The least that a call over two logs can cost in Node: each way a produce, a write to a file, the answer to a parked
// fetch, an acknowledgement and a new fetch. No protocol, no checksum, no JSON, no Nest; one call at a time, so one read is
// one frame. Roles: `broker`, `responder`, `caller`.
import { once } from 'node:events';
import { openSync, writeSync } from 'node:fs';
import net from 'node:net';
import { args, rounds, say } from '../lib/measure.mjs';

const { role, port, file, count, warm } = args();
const [REQUESTS, REPLIES] = [0, 1];
const RECORD_BYTES = 100;
const ACKNOWLEDGED = Buffer.of(0);

/** The first byte of a frame names its log; a frame of that byte alone is a fetch. */
function broker() {
  const fd = openSync(file, 'w');
  const logs = [REQUESTS, REPLIES].map(() => ({ parked: undefined, record: undefined }));
  const serve = (socket, frame) => {
    const log = logs[frame[0]];
    const isFetch = frame.length === 1;
    if (isFetch) log.parked = socket;
    else writeSync(fd, (log.record = frame));
    if (log.parked !== undefined && log.record !== undefined) {
      log.parked.write(log.record);
      log.parked = log.record = undefined;
    }
    if (!isFetch) socket.write(ACKNOWLEDGED);
  };
  const server = net.createServer({ noDelay: true }, (socket) => {
    socket.on('data', (frame) => serve(socket, frame)).on('error', () => {});
  });
  server.listen(0, '127.0.0.1', () => say({ port: server.address().port }));
}

/** Tells `heard` of each record of one log, and answers how to write one to another. */
async function client(reads, writes, heard) {
  const [consumer, producer] = [reads, writes].map(() => net.connect({ port, host: '127.0.0.1', noDelay: true }));
  await Promise.all([once(consumer, 'connect'), once(producer, 'connect')]);
  const [fetch, record] = [Buffer.of(reads), Buffer.alloc(RECORD_BYTES, writes)];
  producer.resume();
  consumer.write(fetch);
  consumer.on('data', () => {
    heard();
    consumer.write(fetch);
  });
  return () => producer.write(record);
}

if (role === 'broker') broker();
else if (role === 'responder') {
  const reply = await client(REQUESTS, REPLIES, () => reply());
  say('up');
} else {
  let answered;
  const ask = await client(REPLIES, REQUESTS, () => answered());
  const one = () =>
    new Promise((resolve) => {
      answered = resolve;
      ask();
    });
  await rounds(warm, 1, one);
  say(await rounds(count, 1, one));
}
