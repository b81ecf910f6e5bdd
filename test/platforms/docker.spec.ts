import { randomBytes } from 'node:crypto';
import { afterEach, expect, it } from '@jest/globals';
import { describeUnless, until } from '@trunkline/test-support';
import { parse } from 'yaml';
import { deployFile } from '../e2e/deployment/manifests.js';
import { whyNoDocker } from './given.mjs';
import { IMAGE, RUN_NAME, documented, ordersWith, sh, succeeds } from './shell.js';

const CLI = `'${process.execPath}' apps/cli/bin/trunkline.js`;
const BROKER = `${RUN_NAME}-broker`;
/** A client that picks among the addresses of a name fails only in some of its runs. */
const ROUNDS = 10;

const cleanups: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

const inspect = (containers: string, field: string) => sh(`docker inspect -f '{{${field}}}' ${containers}`);

async function startContainer(name: string, args: string): Promise<void> {
  cleanups.push(() => sh(`docker rm --force --volumes ${name}`));
  await sh(`docker run --detach --name ${name} ${args}`);
}

async function startBroker(args: string): Promise<void> {
  await startContainer(BROKER, args);
  const health = () => inspect(BROKER, '.State.Health.Status');
  await until('it has started or failed', async () => (await health()) !== 'starting', 180_000);
  if ((await health()) !== 'healthy') throw new Error(await sh(`docker logs ${BROKER} 2>&1`));
}

/** Sends and reads with kcat, which also tries `::1` for `localhost`, and with the address in the manual's Node code. */
async function expectToServeHost(port: number): Promise<void> {
  await sh(`${CLI} -b localhost:${port} topics create orders`);
  for (let round = 1; round <= ROUNDS; round++) {
    await sh(`kcat -b 127.0.0.1:${port} -t orders -P`, { input: `${round}\n` });
    const lines = (await sh(`kcat -b 127.0.0.1:${port} -t orders -C -e -q 2>&1`)).split('\n');
    expect(lines.filter((line) => !/^\d+$/.test(line))).toEqual([]);
    expect(lines).toHaveLength(round);
  }
}

/** Changes only the names, and the limit of open files where the engine allows fewer. */
async function composeCommand(file: string): Promise<(args: string) => Promise<string>> {
  const project = { ...parse(deployFile(file), { merge: true }), name: RUN_NAME };
  const filesMax = Number(await sh(`docker run --rm --entrypoint sh ${IMAGE} -c 'ulimit -Hn'`));
  for (const [name, service] of Object.entries<{ ulimits: { nofile: number } }>(project.services)) {
    const nofile = Math.min(service.ulimits.nofile, filesMax);
    project.services[name] = { ...service, image: IMAGE, build: undefined, ulimits: { nofile } };
  }
  const program = (await succeeds(sh('docker compose version'))) ? 'docker compose' : 'docker-compose';
  return (args) => sh(`${program} -f - ${args}`, { input: JSON.stringify(project) });
}

describeUnless(whyNoDocker(), 'under Docker', () => {
  it("the manual's command starts a broker that serves the host", async () => {
    const args = /^docker run (.*)$/m.exec(documented('docker run'))![1]!;
    cleanups.push(() => sh(`docker volume rm ${RUN_NAME}`));
    await startBroker(args.replace('kafka-data', RUN_NAME).replace('trunkline-broker', IMAGE));
    await expectToServeHost(9092);
  });

  it.each([
    ['compose.yaml', 9092, ['0']],
    ['compose.cluster.yaml', 19092, ['0', '0', '0']],
  ])('%s serves the host, stops cleanly, and keeps its data in new containers', async (file, port, exitCodes) => {
    const compose = await composeCommand(file);
    cleanups.push(() => compose('down --volumes --timeout 0'));
    await compose('up --detach --wait');
    await expectToServeHost(port);
    await compose('stop');
    const containers = (await compose('ps --all --quiet')).replaceAll('\n', ' ');
    expect((await inspect(containers, '.State.ExitCode')).split('\n')).toEqual(exitCodes);
    await compose('down');
    await compose('up --detach --wait');
    expect(await sh(`${CLI} -b 127.0.0.1:${port} topics list`)).toMatch(ordersWith(ROUNDS));
  });

  it.each([
    ['IPv4-only', true, false],
    ['IPv6-only', false, true],
    ['dual-stack', true, true],
  ])('the image serves clients and probes in a network that is %s', async (_, hasIpv4, hasIpv6) => {
    cleanups.push(() => sh(`docker network rm ${RUN_NAME}`));
    await sh(`docker network create ${hasIpv6 ? '--ipv6 --subnet fd74:7275:6e6b::/64' : ''} ${RUN_NAME}`);
    // As in a pod, another container holds the broker's network, so that its addresses are known beforehand.
    const holder = `${RUN_NAME}-network`;
    const flags = `--network ${RUN_NAME} --sysctl net.ipv6.conf.all.disable_ipv6=${hasIpv6 ? 0 : 1}`;
    await startContainer(holder, `${flags} --user 0 --cap-add NET_ADMIN --entrypoint sleep ${IMAGE} infinity`);
    const addressIn = (field: string) => inspect(holder, `(index .NetworkSettings.Networks "${RUN_NAME}").${field}`);
    const hosts = [];
    if (hasIpv6) hosts.push(`[${await addressIn('GlobalIPv6Address')}]`);
    if (hasIpv4) hosts.push(await addressIn('IPAddress'));
    else await removeIpv4Address(holder);

    await startBroker(
      `--network container:${holder} -e KAFKA_ADVERTISED_LISTENERS='PLAINTEXT://${hosts[0]}:9092' ${IMAGE}`,
    );
    const client = (program: string, args: string) =>
      sh(`docker run --rm ${flags} --entrypoint ${program} ${IMAGE} ${args}`);
    await client('trunkline', `-b '${hosts[0]}:9092' topics create orders`);
    for (const host of hosts) {
      await client('trunkline', `-b '${host}:9092' produce orders '{}'`);
      const probe = `fetch("http://${host}:9644/health/ready").then(({ status }) => console.log(status))`;
      expect(await client('node', `-e '${probe}'`)).toBe('200');
    }
    expect(await sh(`docker exec ${BROKER} trunkline topics list`)).toMatch(ordersWith(hosts.length));
  });

  it('a broker in 256 MiB survives twelve producers, twelve consumers that catch up, and a large message', async () => {
    await startBroker(`--memory 256m --memory-swap 256m -p 127.0.0.1:9092:9092 -e KAFKA_NUM_PARTITIONS=48 ${IMAGE}`);
    const twelve = (run: () => Promise<string>) => Promise.all(Array.from({ length: 12 }, run));
    const kcat = 'timeout 240 kcat -b 127.0.0.1:9092';
    const input = `${randomBytes(75_000).toString('base64')}\n`.repeat(100);
    await twelve(() => sh(`${kcat} -t photos -P -X sticky.partitioning.linger.ms=0`, { input }));
    const read = await twelve(() => sh(`${kcat} -t photos -C -e -q -f .`));
    expect(read.map(({ length }) => length)).toEqual(Array(12).fill(1_200));

    const bytes = 20_000_000;
    await sh(`${CLI} -b 127.0.0.1:9092 topics create films --partitions 1 --set max.message.bytes=${bytes + 1_000}`);
    await sh(`${kcat} -t films -P -X message.max.bytes=${2 * bytes}`, { input: 'x'.repeat(bytes) });
    expect(await sh(`${kcat} -t films -C -e -q -f %S`)).toBe(String(bytes));
    expect(await inspect(BROKER, '.State.Status')).toBe('running');
  });
});

/** Docker before 28 gives every network IPv4. The image lacks `ip`, so Perl sets the address 0.0.0.0 (SIOCSIFADDR). */
async function removeIpv4Address(container: string): Promise<void> {
  const script = 'socket(S, 2, 2, 0); ioctl(S, 0x8916, $request = pack("a16 S x22", "eth0", 2)) or die $!';
  await sh(`docker exec ${container} perl -e '${script}'`);
  const families = 'os.networkInterfaces().eth0.map(({ family }) => family).join()';
  expect(await sh(`docker exec ${container} node -p '${families}'`)).toMatch(/^IPv6(,IPv6)*$/);
}
