// The programs that the checks need besides Node, and how to install them.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { delimiter, join } from 'node:path';
import { postgresFolder } from '../../libs/test-support/src/postgres-folder.ts';

/**
 * @typedef {object} Program
 * @property {string} [apt] Its Debian packages.
 * @property {string} [debconf] A line for `debconf-set-selections`, which replaces a default of the package.
 * @property {string} [conda] Its package on conda-forge, if Debian 12 has none.
 * @property {number} [version] The major version of that package. Default: the latest.
 * @property {() => boolean} [isInstalled] Default: whether its name is on the PATH.
 */

const CONDA_FOLDER = join(homedir(), '.cache/trunkline/programs');
const JAVA_VERSION = 25;

/** @type {(command: string, ...args: string[]) => boolean} */
const succeeds = (command, ...args) => spawnSync(command, args, { stdio: 'ignore' }).status === 0;

/** @type {(command: string) => boolean} */
function hasJava(command) {
  const { stdout } = spawnSync(command, ['--version'], { encoding: 'utf8' });
  return Number(/\d+/.exec(stdout ?? '')?.[0]) >= JAVA_VERSION;
}

/** @type {Record<string, Program>} */
const PROGRAMS = {
  actionlint: { conda: 'actionlint' },
  chromium: { apt: 'chromium fonts-liberation' },
  curl: { apt: 'curl' },
  go: { conda: 'go-nocgo' },
  ip: { apt: 'iproute2' },
  java: { conda: 'openjdk', version: JAVA_VERSION, isInstalled: () => hasJava('java') },
  javac: { conda: 'openjdk', version: JAVA_VERSION, isInstalled: () => hasJava('javac') },
  kcat: { apt: 'kcat' },
  luacheck: { apt: 'lua-check' },
  'mkfs.xfs': { apt: 'xfsprogs' },
  mvn: { apt: 'maven' },
  'nats-server': { apt: 'nats-server' },
  nft: { apt: 'nftables' },
  pgbouncer: { apt: 'pgbouncer' },
  // By default, the package would configure and start a mail service for the machine.
  postfix: { apt: 'postfix', debconf: 'postfix postfix/main_mailer_type select No configuration' },
  postgresql: { apt: 'postgresql', isInstalled: () => postgresFolder() !== undefined },
  prometheus: { apt: 'prometheus' },
  pyflakes3: { apt: 'pyflakes3' },
  // The package installs into Debian's python3, which may not be the first one on the PATH.
  'python3-confluent-kafka': {
    apt: 'python3-confluent-kafka',
    isInstalled: () => succeeds('/usr/bin/python3', '-c', 'import confluent_kafka'),
  },
  'python3-fusepy': { apt: 'python3-fusepy', isInstalled: () => succeeds('/usr/bin/python3', '-c', 'import fusepy') },
  'python3-venv': { apt: 'python3-venv', isInstalled: () => succeeds('python3', '-c', 'import ensurepip') },
  'rabbitmq-server': { apt: 'rabbitmq-server' },
  'redis-server': { apt: 'redis-server' },
  shellcheck: { apt: 'shellcheck' },
  'valkey-server': { conda: 'valkey-server' },
  weed: { conda: 'seaweedfs' },
  wine: { apt: 'wine wine64' },
};

/**
 * Adds the folders that `install` fills. They precede the system's older Java, and RabbitMQ's wrapper, which needs root.
 *
 * @returns {void}
 */
export function extendPath() {
  const folderOf = (conda) => join(CONDA_FOLDER, conda, 'bin');
  const folders = Object.values(PROGRAMS).flatMap(({ conda }) => (conda ? [folderOf(conda)] : []));
  // Valkey's package also has a `redis-server`, which must not replace Redis in the other tests.
  const valkey = folderOf('valkey-server');
  const first = folders.filter((folder) => folder !== valkey);
  process.env.PATH = ['/usr/lib/rabbitmq/bin', ...first, process.env.PATH, '/usr/sbin', valkey].join(delimiter);
}

/** @type {(name: string) => boolean} */
export function isMissing(name) {
  const isOnPath = () => process.env.PATH.split(delimiter).some((folder) => existsSync(join(folder, name)));
  return !(PROGRAMS[name].isInstalled ?? isOnPath)();
}

/** @type {(name: string) => string} */
export function describeMissing(name) {
  const { apt, conda } = PROGRAMS[name];
  return `${name} is missing: install ${apt ? `Debian's ${apt}` : `conda-forge's ${conda}`}`;
}

/**
 * Installs those that are missing. A failure is only printed, so that the parts that do not need the program still run.
 *
 * @param {string[]} names
 * @returns {void}
 */
export function install(names) {
  const missing = [...new Set(names)].filter(isMissing).map((name) => PROGRAMS[name]);
  const packages = missing.flatMap(({ apt }) => apt?.split(' ') ?? []);
  if (packages.length > 0) {
    const asRoot = process.getuid?.() === 0 ? [] : ['sudo'];
    const aptGet = [...asRoot, 'env', 'DEBIAN_FRONTEND=noninteractive', 'apt-get'];
    for (const { debconf } of missing) {
      if (debconf) run(...asRoot, 'sh', '-c', 'echo "$0" | debconf-set-selections', debconf);
    }
    run(...aptGet, '-qq', 'update');
    run(...aptGet, '-qq', '-o', 'DPkg::Lock::Timeout=300', 'install', '--no-install-recommends', ...packages);
  }
  for (const [conda, [{ version }]] of Map.groupBy(missing, ({ conda }) => conda)) {
    const spec = version ? `${conda}=${version}` : conda;
    if (conda) run('micromamba', 'create', '-y', '-q', '-p', join(CONDA_FOLDER, conda), '-c', 'conda-forge', spec);
  }
}

/** @type {(command: string, ...args: string[]) => void} */
function run(command, ...args) {
  console.log(command, ...args);
  const { error } = spawnSync(command, args, { stdio: ['inherit', 'ignore', 'inherit'] });
  if (error !== undefined) console.error(`could not run ${command}: ${error.message}`);
}
