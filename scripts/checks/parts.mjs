// Every check of the project, as parts that run alone.

/**
 * @typedef {object} Part
 * @property {string} name
 * @property {string} command A line for `sh`.
 * @property {string[]} [programs] Names in programs.mjs.
 * @property {string} [project] The Jest project that the command runs.
 * @property {string[]} [specs] Globs that select files of the project, which are appended to the command. A file belongs
 *   to the first part that matches it. Default: the command runs the whole project.
 * @property {string[]} [files] The files to run, instead of all that `specs` selects.
 * @property {number} [timeoutMinutes] Default: 60.
 */

/** The full set is an optional input. The repository has a selection. */
const VECTORS = process.env.TRUNKLINE_KAFKA_MESSAGES ? '"$TRUNKLINE_KAFKA_MESSAGES/vectors"' : 'test/wire/golden';
const STORES = ['redis-server', 'postgresql'];
const KAFKA = ['java', 'mvn'];
const PYTHON_CLIENT = 'python3-confluent-kafka';
const CLIENTS = ['kcat', PYTHON_CLIENT];

/** The specs of `npm run test:engines` are skipped without these. */
export const ENGINE_PROGRAMS = [
  ...STORES,
  ...KAFKA,
  ...CLIENTS,
  'javac',
  'valkey-server',
  'nats-server',
  'rabbitmq-server',
  'pgbouncer',
];

/** @type {(command: string) => string} */
const withKafka = (command) => `npm run kafka:jars && ${command}`;

/**
 * A Jest command with the programs that its specs use. Only a part with Maven downloads Kafka's jars.
 *
 * @type {(project: string, command: string) => (...programs: string[]) => Omit<Part, 'name'>}
 */
const specsOf =
  (project, command) =>
  (...programs) => ({ project, command: programs.includes('mvn') ? withKafka(command) : command, programs });

// Three files at a time leave a machine with two cores enough for their real timeouts.
const engines = specsOf('engines', 'npm run test:engines -- --maxWorkers=3');
const clusters = specsOf('clusters', 'npm run test:clusters --');
const e2e = specsOf('e2e', 'npm run test:e2e --');
const conformance = engines('redis-server', ...KAFKA);
const lifecycle = { project: 'engines', command: 'npm run test:engines --', programs: ['redis-server'] };
const installed = { project: 'package', command: 'npm run test:package --', programs: [...STORES, 'curl'] };
const upgrade = { project: 'upgrade', command: 'npm run test:upgrade --', programs: STORES };

/** What `.ci/run` runs for every change. @type {Part[]} */
export const GATE = [
  // First, so that it runs without the packages of test/package.json, as it does for a user.
  { name: 'unit', project: 'unit', command: 'npm test' },
  { name: 'lint', command: 'npm run lint' },
  {
    name: 'lint-scripts',
    command: [
      'npm run lint:lua',
      "shellcheck --severity=warning .ci/run $(git ls-files '*.sh')",
      "pyflakes3 $(git ls-files '*.py')",
    ].join(' && '),
    programs: ['luacheck', 'shellcheck', 'pyflakes3'],
  },
  { name: 'types', command: 'npm run types' },
  { name: 'lockfiles', command: 'node scripts/lockfile.mjs' },
  { name: 'contracts', command: 'npm run proto:check' },
  { name: 'spec-files', command: 'node scripts/checks/unassigned-specs.mjs' },
  { name: 'getting-started', ...installed, specs: ['test/package/getting-started.*'], programs: ['curl'] },
  {
    // One part, so that the other files use the idle workers while the conformance suite waits for Apache Kafka.
    name: 'engines-core',
    ...engines(...STORES, ...KAFKA),
    specs: [
      'test/conformance/engines/{kafka-trunkline,kafka-apache,redis}.*',
      'test/integration/engines/redis/job-store/redis-job-store-model.*',
      'test/integration/engines/postgres/**/!(*.slow.spec.*)',
    ],
    timeoutMinutes: 20,
  },
  { name: 'lifecycle-sample', ...lifecycle, specs: ['test/conformance/engines/lifecycle-sample.*'] },
  { name: 'programs', ...lifecycle, specs: ['test/conformance/engines/programs.*'] },
  { name: 'generated', project: 'slow', command: 'npm run test:slow --', specs: ['test/generated/**'] },
  {
    name: 'health',
    project: 'engines',
    command: `${lifecycle.command} --maxConcurrency=10`,
    specs: ['test/integration/engines/health/**'],
    programs: STORES,
  },
  { name: 'demo-cluster', ...e2e(), specs: ['test/e2e/demo-cluster/tour.*'] },
  { name: 'stored-formats', ...upgrade, specs: ['test/upgrade/data/**'] },
  { name: 'simulation-short', command: 'RUNS=8 npm run test:sim' },
  {
    name: 'fleet-short',
    command: 'npm run test:fleet -- --short --kills yes --seed 1 --systems broker,redis',
    programs: ['redis-server'],
  },
].map((part) => ({ timeoutMinutes: 15, ...part }));

/**
 * What a release needs besides the gate. Together they should take under 120 minutes on two cores, and have a spec for
 * each row of the README's table of maturity, except Windows.
 *
 * @type {Part[]}
 */
const BEFORE_RELEASE = [
  { name: 'format', command: 'npm run format' },
  { name: 'example-types', project: 'types', command: 'npm run test:types' },
  { name: 'slow', project: 'slow', command: 'npm run test:slow' },
  { name: 'guarantees', ...conformance, specs: ['test/conformance/engines/guarantees-*'] },
  {
    name: 'job-store',
    ...engines('redis-server'),
    specs: [
      'test/conformance/engines/*job-store*',
      'test/integration/engines/redis/job-store/redis-job-store-dense-model.*',
    ],
  },
  { name: 'generated-servers', ...engines('redis-server'), specs: ['test/generated/**'] },
  { name: 'redis-calls', ...engines('redis-server'), specs: ['test/integration/engines/redis/calls/**'] },
  {
    name: 'client-sample',
    ...engines(...KAFKA),
    specs: ['test/conformance/client/{producer,consumer,cluster-tls,cluster-sasl,admin-security}.*'],
  },
  { name: 'deployment', ...e2e(), specs: ['test/e2e/deployment/**', 'test/e2e/backup/embedded.*'] },
  { name: 'postfix', ...e2e('postfix'), specs: ['test/e2e/postfix.*'] },
  {
    name: 'on-call',
    ...e2e(...STORES, 'prometheus'),
    command: 'npm run test:e2e -- --maxWorkers=2', // The stages of the two engines mostly wait.
    specs: ['test/e2e/on-call/**'],
  },
  { name: 'upgrade', ...upgrade, specs: ['test/upgrade/**'] },
  { name: 'released', command: 'npm run test:released' },
  { name: 'console', project: 'console', command: 'npm run test:console', programs: ['chromium', 'redis-server'] },
  { name: 'site', command: 'npm run test:site', programs: ['chromium'] },
  { name: 'publish', ...installed, specs: ['test/package/publish/**'], programs: ['curl'] },
  { name: 'gateway-guide', ...installed, specs: ['test/package/gateway.*'], programs: ['curl'] },
  { name: 'nest-cli', ...installed, specs: ['test/package/nest-cli.*'], programs: [] },
  { name: 'package', ...installed, specs: ['test/package/**'], programs: [...installed.programs, 'pgbouncer'] },
];

export const RELEASE = [...GATE, ...BEFORE_RELEASE];

/** @type {Part[]} */
export const NIGHTLY = [
  ...BEFORE_RELEASE,
  { name: 'e2e', ...e2e(...STORES, 'curl', 'weed'), specs: ['test/e2e/**'] },
  { name: 'workflows', command: 'actionlint', programs: ['actionlint', 'shellcheck'] },
  {
    name: 'wire-vectors',
    command: `npm run build && npm run wire:vectors -- ${VECTORS}`,
  },
  { name: 'lifecycle-sweep', ...lifecycle, specs: ['test/conformance/engines/lifecycle-sweep.*'] },
  { name: 'conformance-rest', ...conformance, specs: ['test/conformance/engines/**'] },
  { name: 'client', ...engines(...KAFKA, ...CLIENTS), specs: ['test/*/client/**'] },
  { name: 'other-clients', ...engines(...KAFKA, ...CLIENTS, 'javac'), specs: ['test/wire/**'] },
  {
    name: 'engines-slow',
    ...engines(...STORES, ...KAFKA, 'pgbouncer'),
    specs: ['test/integration/engines/*/**/*.slow.spec.*'],
  },
  { name: 'engines-redis', ...engines('redis-server', 'valkey-server'), specs: ['test/integration/engines/redis/**'] },
  {
    name: 'engines',
    ...engines('redis-server', ...KAFKA, PYTHON_CLIENT, 'nats-server', 'rabbitmq-server'),
    specs: ['test/integration/engines/*/**'],
  },
  { name: 'fleet', command: 'npm run test:fleet -- --systems broker,redis', programs: ['redis-server'] },
  { name: 'fleet-cluster', command: 'npm run test:fleet -- --systems cluster' },
  {
    name: 'fleet-redis-failover',
    command: 'npm run test:fleet -- --kills no --systems redis-cluster,redis-sentinel',
    programs: ['redis-server'],
  },
  {
    name: 'fleet-kafka',
    command: withKafka('npm run test:fleet -- --systems apache,combined --kills no'),
    programs: ['redis-server', ...KAFKA],
  },
  {
    // The gate's fixed seeds soon stop finding anything.
    name: 'generated-new-seeds',
    command: [
      `export SEED=$(node -p 'crypto.randomInt(1e6, 1e9)') RUNS=2000`,
      'echo "Seeds start at $SEED. To repeat one: SEED=N npm test -- PATH_OF_THE_FAILED_SPEC"',
      'npm run test:slow -- test/generated/memory test/generated/events/memory',
    ].join(' && '),
  },
  { name: 'simulation', command: 'npm run test:sim' },
  { name: 'fuzz', command: 'npm run test:fuzz' },
  { name: 'smoke', command: withKafka('npm run test:smoke'), programs: [...STORES, 'nats-server', ...KAFKA] },
  { name: 'cluster-network', ...clusters(...KAFKA, 'ip', 'nft'), specs: ['test/e2e/cluster/network/**'] },
  {
    name: 'power-cuts',
    ...clusters('redis-server', 'python3-fusepy', 'mkfs.xfs', 'ip', 'nft'),
    specs: ['test/e2e/power-cut/**'],
  },
  { name: 'cluster-faults', ...clusters(...KAFKA, PYTHON_CLIENT), specs: ['test/e2e/cluster/**'] },
  { name: 'cluster-clients', ...clusters(...KAFKA), specs: ['test/{conformance,integration}/clusters/**'] },
  { name: 'cluster-operations', ...clusters(), specs: ['test/e2e/operations/**', 'test/upgrade/clusters/**'] },
  { name: 'kafka-3.9', command: withKafka('npm run test:engines:3.9'), programs: [...KAFKA, ...CLIENTS] },
  {
    name: 'share-clients',
    command: withKafka('npm run test:share-clients'),
    programs: [...KAFKA, 'javac', 'go', 'python3-venv'],
  },
  { name: 'streams', project: 'streams', command: withKafka('npm run test:streams'), programs: [...KAFKA, 'javac'] },
  { name: 'platforms', project: 'platforms', command: 'npm run test:platforms', programs: ['kcat'] },
  { name: 'windows', project: 'windows', command: 'npm run test:windows', programs: ['wine'] },
  { name: 'mutants', command: 'npm run test:mutants', programs: ['redis-server'], timeoutMinutes: 120 },
];

export const PARTS = [...GATE, ...NIGHTLY];
