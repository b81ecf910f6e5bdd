// The contracts of the library benchmarks. The payload is about 100 bytes of JSON, as it is for the peers.
import { call, json, queue, topic } from '@trunkline/nest';

export const Echo = call('bench.echo', { request: json(), reply: json(), timeoutMs: 30_000 });
/** One partition, as in the benchmark of the client alone. */
export const Event = topic('bench.event', json(), { partitions: 1 });
export const Job = queue('bench.job', json());
export const payload = { id: 1, p: 'x'.repeat(80) };
