// The lower bound for a call over two logs in Node. Each direction has a produce, a file write, the response to a
// parked fetch, an acknowledgement and a new fetch. There is no protocol, checksum, JSON or Nest. Only one call is in
// flight, so each read is one frame. Roles: `broker`, `responder` and `caller`.
import { once } from 'node:events';
import { openSync, writeSync } from 'node:fs';
import net from 'node:net';
import { args, timeOperations, sendToParent } from '../lib/measure.mjs';

const { role, port, file, count, warm } = args();
const [REQUESTS, REPLIES] = [0, 1];
const RECORD_BYTES = 100;
const ACKNOWLEDGED = Buffer.of(0);

/** The first byte of a frame selects the log. A frame with only that byte is a fetch. */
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
  server.listen(0, '127.0.0.1', () => sendToParent({ port: server.address().port }));
}

/** Calls `onRecord` for each record of the log `reads`, and returns a function that appends to the log `writes`. */
async function client(reads, writes, onRecord) {
  const [consumer, producer] = [reads, writes].map(() => net.connect({ port, host: '127.0.0.1', noDelay: true }));
  await Promise.all([once(consumer, 'connect'), once(producer, 'connect')]);
  const [fetch, record] = [Buffer.of(reads), Buffer.alloc(RECORD_BYTES, writes)];
  producer.resume();
  consumer.write(fetch);
  consumer.on('data', () => {
    onRecord();
    consumer.write(fetch);
  });
  return () => producer.write(record);
}

if (role === 'broker') broker();
else if (role === 'responder') {
  const reply = await client(REQUESTS, REPLIES, () => reply());
  sendToParent('up');
} else {
  let onReply;
  const sendRequest = await client(REPLIES, REQUESTS, () => onReply());
  const operation = () =>
    new Promise((resolve) => {
      onReply = resolve;
      sendRequest();
    });
  await timeOperations(warm, 1, operation);
  sendToParent(await timeOperations(count, 1, operation));
}
