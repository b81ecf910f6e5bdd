// A workload is one handler and its traffic:
//   name, service   the channel, and the service that handles it
//   pattern         `queue`, `topic`, `schedule` or `call`; the programs in service/ implement them
//   options         the options of its contract
//   isTransport     whether it uses `trunkline/transport` instead of the bus
//   sendsTo         the `name` and `pattern` of a channel to which its handler first sends the item
//   everyMs         the time between two items
//   brokenEvery     every such item is dead-lettered and redriven; peers run it like any other
//   item(between)   the next item, as `{ habit, durationMs, key?, priority? }`; service/handler.mjs has the habits
import { CALLS } from './calls.mjs';
import { CROSSING } from './crossing.mjs';
import { EVENTS } from './events.mjs';
import { JOBS } from './jobs.mjs';
import { SCHEDULES } from './schedules.mjs';
import { TRANSPORT } from './transport.mjs';

const STORED = [...JOBS, ...EVENTS, ...SCHEDULES];
const WORKLOADS = [...STORED, ...CALLS, ...TRANSPORT, ...CROSSING];

/** What each library runs, and the workloads through which a disturbance blocks an instance of each service. */
export const LIBRARIES = {
  trunkline: { workloads: WORKLOADS, blocking: ['render', 'orders'] },
  bullmq: { workloads: STORED, blocking: ['render', 'orders'] },
  nats: { workloads: CALLS, blocking: ['preview', 'quote'] },
};
export const workloadsOf = ({ library, hasTransport, isCombined, exceptions }) =>
  LIBRARIES[library].workloads
    .filter(({ isTransport }) => hasTransport || !isTransport)
    .filter(({ sendsTo }) => isCombined || sendsTo === undefined)
    .map((workload) => (exceptions.lacksJobStore ? withOuterPriorities(workload) : workload));
export const isSent = ({ pattern }) => pattern !== 'schedule';
export const SERVICES = [...new Set(WORKLOADS.map(({ service }) => service))];

function withOuterPriorities(workload) {
  const outer = (item) => (item.priority > 1 ? { ...item, priority: workload.options.priorities } : item);
  return { ...workload, item: (between) => outer(workload.item(between)) };
}
