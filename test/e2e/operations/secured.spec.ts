import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startBrokerProcess, until } from '@trunkline/test-support';
import { TestCli } from '../../../apps/cli/src/in-process.js';
import { Nodes } from './nodes.js';
import { Shop } from './shop.js';

const LIMIT_MS = 300_000;
const PASSWORD = 'secret';
const SCRAM = 'SCRAM-SHA-512';
const login = (user: string) =>
  `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${PASSWORD}";`;
const SASL = {
  'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT',
  'inter.broker.listener.name': 'PLAINTEXT',
  'sasl.enabled.mechanisms': SCRAM,
  'sasl.mechanism.inter.broker.protocol': SCRAM,
  'sasl.mechanism.controller.protocol': SCRAM,
  'listener.name.plaintext.scram-sha-512.sasl.jaas.config': login('node'),
};
const ACLS = {
  ...SASL,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:node;User:admin',
};
const EVERYONE = '--principal User:* --operation all --cluster --topic * --group * --transactional-id *';

let nodes: Nodes;
let clusterId: string;
let shop: Shop;
const cli = new TestCli(() => nodes.bootstrap);
const argsOf = (user: string, line: string) => [...line.split(' '), '--yes', '--command-config', join(nodes.dir, user)];
const attempt = (user: string, line: string) => cli.run(argsOf(user, line));
const admin = (line: string) => cli.output(...argsOf('admin', line));
const operator = (line: string) => cli.output(...argsOf('operator', line));

async function expectNoFailure() {
  await shop.progress();
  expect(shop.failures).toEqual([]);
}

async function restartAll(settings: Record<string, string>) {
  for (const id of [1, 2, 3]) {
    await admin(`cluster safe-to-stop ${id} --wait 1m`);
    await nodes.stop(id);
    await nodes.start(id, settings);
    await expectNoFailure();
  }
}

const step = (name: string, run: () => Promise<void>) => it(name, run, LIMIT_MS);

beforeAll(async () => {
  nodes = await Nodes.create(4);
});
afterAll(async () => {
  await shop?.close();
  await nodes.close();
});

// The tests follow docs/operations.md and docs/security.md through one cluster's life.
describe('a secured cluster', () => {
  step('grows from a single broker without security', async () => {
    const single = await startBrokerProcess(Number(nodes.address(1).split(':')[1]), nodes.dataDir(1));
    try {
      const plain = new TestCli(() => nodes.address(1));
      await plain.output('topics', 'create', 'billing');
      await plain.output('produce', 'billing', 'invoice');
      for (const user of ['node', 'admin', 'operator', 'web', 'worker']) {
        expect(await plain.run(['users', 'set', user, '--password-stdin'], { stdin: PASSWORD })).toMatchObject({
          code: 0,
        });
        const properties = `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=${SCRAM}\nsasl.jaas.config=${login(user)}\n`;
        writeFileSync(join(nodes.dir, user), properties);
      }
    } finally {
      await single.stop();
    }
    clusterId = /cluster\.id=([\w-]+)/.exec(nodes.offline('grow', nodes.dataDir(1)).stdout)![1]!;
    await nodes.start(1, SASL);
    for (const id of [2, 3]) nodes.format(id, clusterId, '--join');
    await Promise.all([2, 3].map((id) => nodes.start(id, SASL)));
    expect(await admin('doctor')).toMatch(/quorum has 1 voter.*\n.*cluster grow/);
    await admin('cluster grow');
    expect(await admin('doctor')).toContain('tolerate the failure of any one node');
  });

  step('switches on ACLs without rejecting a send or a call', async () => {
    shop = new Shop(nodes.bootstrap.split(','), PASSWORD);
    await shop.start();
    await restartAll({ ...ACLS, 'allow.everyone.if.no.acl.found': 'true' });
    await admin(`acls add ${EVERYONE}`);
    for (const [bus, peer] of [
      [shop.workers[0]!, 'web'],
      [shop.web, 'worker'],
    ] as const) {
      const file = join(nodes.dir, 'plan.json');
      writeFileSync(file, JSON.stringify(bus.plan({ brokerType: 'trunkline', peers: [peer] })));
      await admin(`apply ${file} --principal ${bus.service} --optional`);
      await expectNoFailure();
    }
    await restartAll(ACLS);
    await admin(`acls remove ${EVERYONE}`);
    await expectNoFailure();
    expect((await attempt('web', 'topics describe billing')).stderr).toContain('TOPIC_AUTHORIZATION_FAILED');
    await shop.close();
    expect({ failures: shop.failures, repeats: shop.repeats }).toEqual({ failures: [], repeats: [] });
  });

  step('keeps a node whose topics the operator cannot see', async () => {
    await admin('acls add --principal operator --operation alter --operation alter_configs --cluster');
    for (const command of ['safe-to-stop', 'decommission']) {
      expect(await attempt('operator', `cluster ${command} 3`)).toMatchObject({
        code: 1,
        stderr: expect.stringMatching(/cannot describe may depend on node 3: .*billing/),
      });
    }
    expect((await attempt('operator', 'cluster balance --dry-run')).stderr).toContain('the plan omits');
    expect(await operator('doctor')).toMatch(/topics were not checked[^]*dead letters were not checked/);
  });

  step('replaces a dead voter, with the documented rights', async () => {
    await admin('acls add --principal operator --operation describe --operation alter_configs --topic *');
    await operator('cluster safe-to-stop 3 --wait 1m');
    await nodes.kill(3);
    nodes.format(4, clusterId, '--join');
    await nodes.start(4, { ...ACLS, 'process.roles': 'broker,controller' });
    await operator(`quorum add 4 --listener PLAINTEXT://${nodes.address(4)}`);
    await operator('cluster decommission 3');
    await operator('cluster balance');
    await expect(nodes.start(3, ACLS)).rejects.toThrow('it was decommissioned');
    await until('doctor is content', async () => (await admin('doctor')).includes('tolerate the failure'), 60_000);
    expect(await admin('consume billing --value-only')).toBe('invoice\n');
  });

  step('reuses the id for an empty voter, and lets a removed node exit with code 0', async () => {
    rmSync(nodes.dataDir(3), { recursive: true });
    nodes.format(3, clusterId, '--join');
    await nodes.start(3, ACLS);
    await operator('cluster grow');
    await operator('cluster decommission 4');
    await nodes.process(4).ended;
    expect(nodes.process(4).child.exitCode).toBe(0);
  });

  step('passes every check of doctor, with the documented rights', async () => {
    await admin('acls add --principal operator --operation read --topic *');
    await admin('acls add --principal operator --operation describe --group *');
    expect(await operator('doctor')).toMatch(/tolerate the failure[^]*no dead letters/);
  });
});
