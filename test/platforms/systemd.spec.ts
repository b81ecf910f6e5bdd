import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless, until } from '@trunkline/test-support';
import { deployFile } from '../e2e/deployment/manifests.js';
import { whyNoSystemd } from './given.mjs';
import { IMAGE, ordersWith, sh, succeeds } from './shell.js';

const AS_ROOT = process.env['TRUNKLINE_TEST_SYSTEMD'];
const UNIT = '/etc/systemd/system/trunkline-broker.service';
const DATA = '/var/lib/trunkline';

/** Runs a script as root on the given machine. */
const machine = (script: string) => sh(`${AS_ROOT} sh -e`, { input: script });
const property = (name: string) => machine(`systemctl show trunkline-broker --value --property ${name}`);
const serves = () => until('the broker serves', () => succeeds(machine('trunkline topics list')), 180_000);

async function restartWith(...variables: string[]): Promise<void> {
  await machine(`printf '%s\\n' ${variables.join(' ')} >/etc/trunkline/broker.env; systemctl start trunkline-broker`);
  await serves();
}

describeUnless(whyNoSystemd(), 'the systemd unit', () => {
  let isInstalled = false;

  beforeAll(async () => {
    await machine(`for path in ${DATA} /etc/trunkline; do
      if [ -e $path ]; then echo "$path exists; use a machine without a broker" >&2; exit 1; fi
    done`);
    isInstalled = true;
    await sh(
      `docker run --rm --entrypoint tar ${IMAGE} -c -C /opt/trunkline bin lib | ${AS_ROOT} tar -x -C /usr/local`,
    );
    await sh(`${AS_ROOT} tee ${UNIT}`, { input: deployFile('trunkline-broker.service') });
    await machine('useradd --system trunkline; mkdir /etc/trunkline; systemctl daemon-reload');
    await machine('systemctl enable --now trunkline-broker');
    await serves();
    await machine(`trunkline topics create orders; trunkline produce orders '{}'`);
  });

  afterAll(async () => {
    if (!isInstalled) return;
    await machine(`systemctl disable --now trunkline-broker; rm -rf ${UNIT} ${DATA} /etc/trunkline; userdel trunkline`);
  });

  it('is valid', async () => {
    expect(await machine(`systemd-analyze verify ${UNIT} 2>&1`)).toBe('');
  });

  it('restarts a killed broker, and stops it with code 0', async () => {
    await machine('systemctl kill --signal KILL trunkline-broker');
    await until('it has restarted', async () => (await property('NRestarts')) === '1', 60_000);
    await serves();
    expect(await machine('trunkline topics list')).toMatch(ordersWith(1));
    await machine('systemctl stop trunkline-broker');
    expect({ result: await property('Result'), status: await property('ExecMainStatus') }).toEqual({
      result: 'success',
      status: '0',
    });
  });

  it('starts after root has restored a backup, and grown the directory', async () => {
    await restartWith();
    const backup = await machine('mktemp -d');
    await machine(`trunkline backup create ${backup}; systemctl stop trunkline-broker; find ${DATA} -mindepth 1 -delete
      trunkline backup restore ${backup} --data-dir ${DATA}; rm -r ${backup}; trunkline-broker grow ${DATA}`);
    await restartWith('KAFKA_NODE_ID=1', 'KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:9092');
    expect(await machine('trunkline topics list')).toMatch(ordersWith(1));
  });

  it('starts after root has formatted a new disk', async () => {
    await machine(`systemctl stop trunkline-broker; find ${DATA} -mindepth 1 -delete
      trunkline-broker format --data-dir ${DATA} --cluster-id shop --node-id 1`);
    await restartWith('KAFKA_NODE_ID=1', 'KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:9092');
    expect(await machine('trunkline cluster describe --output json')).toContain('"shop"');
  });
});
