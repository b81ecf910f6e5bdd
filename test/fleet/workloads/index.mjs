// A workload is one handler and its traffic:
//   name, service   the channel, and the service that handles it
//   pattern         `queue`, `topic` or `schedule`; service/trunkline.mjs and service/bullmq.mjs implement each
//   options         the options of its contract
//   everyMs         the time between two items
//   item(between)   the next item, as `{ habit, durationMs, key?, priority? }`; service/handler.mjs has the habits
import { EVENTS } from './events.mjs';
import { JOBS } from './jobs.mjs';
import { SCHEDULES } from './schedules.mjs';

export const WORKLOADS = [...JOBS, ...EVENTS, ...SCHEDULES];
export const SENT_WORKLOADS = WORKLOADS.filter(({ pattern }) => pattern !== 'schedule');
export const SERVICES = [...new Set(WORKLOADS.map(({ service }) => service))];
