// A Node process that only listens: the lower bound for start-up time.
import net from 'node:net';

const server = net.createServer(() => {});
server.listen(Number(process.argv[2]), '127.0.0.1', () => process.stdout.write('ready\n'));
