// What a fleet of services with many responders and subscribers costs while nothing is sent.
import { LAST_RELEASE } from '../../upgrade/release.mjs';
import { againstLimit, compareJobs } from '../lib/compare-jobs.mjs';
import { countConnections } from '../lib/connections.mjs';
import { idleCpuPercent } from '../lib/idle-cpu.mjs';
import { scaled } from '../lib/measure.mjs';

const SERVICES = 10;
const INSTANCES = 2;
const CALLS_PER_SERVICE = 20;
const TOPICS_PER_SERVICE = 20;
const TOPICS = 100;
const CPU_GOALS = [
  { peer: LAST_RELEASE, goal: { aim: 1 } },
  { ...againstLimit(8), goal: { aim: 1 } },
];

const range = (length) => Array.from({ length }, (_, index) => index);

/** Each service shares half of its topics with the next one, so that every topic has two subscribing services. */
function serviceAt(index) {
  const firstTopic = (index * TOPICS) / SERVICES;
  return {
    service: `service-${index}`,
    calls: range(CALLS_PER_SERVICE).map((each) => `call-${index}-${each}`),
    topics: range(TOPICS_PER_SERVICE).map((each) => `topic-${(firstTopic + each) % TOPICS}`),
  };
}

export function idleFleetSuite(report, runs, options) {
  const instances = range(scaled(SERVICES, options)).flatMap((index) => range(INSTANCES).map(() => serviceAt(index)));
  const fleet = `${instances.length} idle processes`;
  const rows = [
    { name: `${fleet}: CPU, with their server`, unit: '%', field: 'cpuPercent', against: CPU_GOALS },
    { name: `${fleet}: connections`, unit: 'connections', field: 'connections', against: [againstLimit(130, 65)] },
  ];
  const measure = (system) =>
    system.withServer(async (site, server) => {
      const roles = [];
      for (const instance of instances) roles.push((await site.start('idle-service.mjs', instance)).role);
      for (const role of roles) await role.request('wait until up');
      const cpuPercent = await idleCpuPercent([server, ...roles], options);
      const connections = roles.reduce((sum, { pid }) => sum + countConnections(pid, server.port), 0);
      return { cpuPercent, connections };
    });
  return compareJobs(report, runs, options, { rows, measure, peers: [LAST_RELEASE] });
}
