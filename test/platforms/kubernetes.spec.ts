import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeUnless, until } from '@trunkline/test-support';
import { parse } from 'yaml';
import { kubernetesObjects } from '../e2e/deployment/manifests.js';
import { childEnvironment, whyNoKubernetes } from './given.mjs';
import { IMAGE, RUN_NAME, documented, ordersWith, sh, succeeds } from './shell.js';

const PODS = ['kafka-0', 'kafka-1', 'kafka-2'];
const dir = mkdtempSync(join(tmpdir(), 'trunkline-kubernetes-'));
afterAll(() => rmSync(dir, { recursive: true }));

/** A copy of only the given context, with this run's namespace. The manual's commands need no flags with it. */
const env = { KUBECONFIG: join(dir, 'config') };
const run = (script: string, input = '') => sh(script, { env, input });
const trunkline = (args: string) => run(`kubectl exec kafka-0 -- trunkline ${args}`);
const rolledOut = () => run('kubectl rollout status statefulset/kafka --timeout 7m');

type PodSpec = ReturnType<typeof parse>;

/** Applies the shipped objects with this run's image, and with a CPU request that a small machine can schedule. */
async function apply(change: (pod: PodSpec) => void = () => {}): Promise<void> {
  const items = kubernetesObjects();
  const pod = items.at(-1).spec.template.spec;
  pod.containers[0].image = IMAGE;
  pod.containers[0].resources.requests.cpu = '500m';
  change(pod);
  await run('kubectl apply -f -', JSON.stringify({ apiVersion: 'v1', kind: 'List', items }));
  await rolledOut();
}

/** Runs `stop`, and resolves with the exit code of each pod's broker. A deleted pod's status can only be watched. */
async function exitCodesOf(pods: readonly string[], stop: () => Promise<unknown>): Promise<Record<string, string>> {
  const line = '{.metadata.name}={.status.containerStatuses[0].state.terminated.exitCode}{"\\n"}';
  const args = ['get', 'pods', '--watch', '-o', `jsonpath=${line}`];
  const watch = spawn('kubectl', args, { env: { ...childEnvironment(), ...env } });
  let output = '';
  watch.stdout.on('data', (text) => (output += text));
  const codes = () => Object.fromEntries([...output.matchAll(/^(.+)=(\d+)\n/gm)].map(([, pod, code]) => [pod, code]));
  try {
    await until('the watch has started', () => output !== '', 60_000);
    await stop();
    await until('the brokers have exited', () => pods.every((pod) => pod in codes()), 120_000);
    return codes();
  } finally {
    watch.kill();
  }
}

/** Moves the clients' listener to SASL_SSL, and gives the hook its login as the manual says. */
async function secure(): Promise<(pod: PodSpec) => void> {
  const file = (name: string) => join(dir, name);
  const names = `DNS:*.kafka-nodes.${RUN_NAME}.svc`;
  await sh(`openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kafka -addext 'subjectAltName=${names}' \
    -keyout ${file('node.pem')} -out ${file('ca.pem')}; cat ${file('ca.pem')} >>${file('node.pem')}`);
  const login = ['security.protocol=SASL_SSL', 'sasl.mechanism=PLAIN', 'sasl.username=hook', 'sasl.password=secret'];
  const properties = [...login, 'ssl.ca.location=/etc/kafka/client/ca.pem'].join('\n');
  const files = `--from-file ${file('ca.pem')} --from-file ${file('node.pem')} --from-file client.properties=/dev/stdin`;
  await run(`cat | kubectl create secret generic kafka-client ${files}`, properties);
  const variables: Record<string, string> = {
    KAFKA_LISTENERS: 'CLIENT://:9092,CONTROLLER://:9093,INTERNAL://:9094',
    KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT',
    KAFKA_INTER_BROKER_LISTENER_NAME: 'INTERNAL',
    KAFKA_SSL_KEYSTORE_LOCATION: '/etc/kafka/client/node.pem',
    KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN',
    KAFKA_LISTENER_NAME_CLIENT_PLAIN_SASL_JAAS_CONFIG:
      'org.apache.kafka.common.security.plain.PlainLoginModule required user_hook="secret";',
  };
  return (pod) => {
    const [container] = pod.containers;
    const advertised = container.env.find(({ name }: { name: string }) => name === 'KAFKA_ADVERTISED_LISTENERS');
    advertised.value = `${advertised.value.replace('PLAINTEXT', 'CLIENT')},INTERNAL://$(POD_NAME).kafka-nodes:9094`;
    container.env = container.env.filter(({ name }: { name: string }) => !(name in variables));
    container.env.push(...Object.entries(variables).map(([name, value]) => ({ name, value })));
    pod.volumes = [{ name: 'client', secret: { secretName: 'kafka-client' } }];
    container.volumeMounts.push({ name: 'client', mountPath: '/etc/kafka/client' });
    const { command } = container.lifecycle.preStop.exec;
    command[2] = command[2].replace('--brokers 127.0.0.1:9092', documentedLogin());
  };
}

function documentedLogin(): string {
  return /`(--brokers \S+ --command-config \S+)`/.exec(readFileSync('docs/deployment.md', 'utf8'))![1]!;
}

describeUnless(whyNoKubernetes(), 'under Kubernetes', () => {
  let hasNamespace = false;

  beforeAll(async () => {
    const given = '--kubeconfig "$TRUNKLINE_TEST_KUBECONFIG" --context "$TRUNKLINE_TEST_KUBE_CONTEXT"';
    await run(`kubectl ${given} config view --minify --flatten >"$KUBECONFIG"
      kubectl config set-context --current --namespace ${RUN_NAME}
      kubectl create namespace ${RUN_NAME}`);
    hasNamespace = true;
    await run(`kubectl label namespace ${RUN_NAME} pod-security.kubernetes.io/{enforce,warn}=restricted
      docker save ${IMAGE} | ${process.env['TRUNKLINE_TEST_KUBE_LOAD']}`);
    await apply();
    await trunkline('-b kafka:9092 topics create orders');
    await trunkline(`-b kafka:9092 produce orders '{}'`);
  });

  afterAll(async () => {
    if (!hasNamespace) return;
    await run(`kubectl delete statefulset --all --cascade=orphan; kubectl delete pod --all --grace-period 1
      kubectl delete namespace ${RUN_NAME} --timeout 3m`);
  });

  it('the manifests meet the security level "restricted"', async () => {
    const files = '-f apps/broker/deploy/kubernetes.yaml -f apps/broker/deploy/kubernetes-restore.yaml';
    // Under other names, so that the objects count as new.
    const renamed = `kubectl create --dry-run=client -o yaml ${files} | sed -E 's/^(  name: .*)/\\1-copy/'`;
    const created = await run(`${renamed} | kubectl create --dry-run=server --warnings-as-errors -f -`);
    expect(created).toMatch(/^statefulset.* created .*^job.* created /ms);
  });

  it('a rolling update ends each broker with code 0, and keeps the data', async () => {
    const update = () => run('kubectl set env statefulset/kafka TRUNKLINE_AUTO_FORMAT=join').then(rolledOut);
    expect(await exitCodesOf(PODS, update)).toEqual({ 'kafka-0': '0', 'kafka-1': '0', 'kafka-2': '0' });
    expect(await trunkline('topics list')).toMatch(ordersWith(1));
  });

  it("the manual's stop ends each broker with code 0 within two minutes, and the cluster starts again", async () => {
    await trunkline('topics create single --replicas 1');
    const stop = () => sh(documented('stop-cluster'), { env, signal: AbortSignal.timeout(120_000) });
    expect(await exitCodesOf(PODS, stop)).toEqual({ 'kafka-0': '0', 'kafka-1': '0', 'kafka-2': '0' });
    expect(await run('kubectl get pods -o name')).toBe('');
    await run('kubectl scale statefulset kafka --replicas 3').then(rolledOut);
    expect(await trunkline('topics list')).toMatch(ordersWith(1));
    expect(await succeeds(run('kubectl exec kafka-0 -- test -e /dev/shm/stop-cluster'))).toBe(false);
  });

  it("under TLS and SASL, the manual's hook keeps a pod running until nothing depends on it", async () => {
    await run(documented('stop-cluster'));
    await apply(await secure());
    const admin = (args: string) => run(`kubectl exec kafka-0 -- sh -c 'trunkline ${documentedLogin()} ${args}'`);
    await admin('topics create unreplicated --partitions 3 --replicas 1');
    const processes = () => run('kubectl exec kafka-2 -- sh -c "cat /proc/[0-9]*/cmdline"').catch(() => '');
    const codes = await exitCodesOf(['kafka-2'], async () => {
      await run('kubectl delete pod kafka-2 --wait=false');
      await until('the hook runs', async () => (await processes()).includes('safe-to-stop'), 60_000);
      // The same check, started later, has logged in and waited by the time that it fails.
      await expect(admin('cluster safe-to-stop 2 --wait 10s')).rejects.toThrow(/depends? on node 2/);
      expect(await processes()).toContain('safe-to-stop');
      await admin('cluster balance --replication-factor 3 --yes');
    });
    expect(codes).toEqual({ 'kafka-2': '0' });
    expect(await run('kubectl get events --field-selector reason=FailedPreStopHook -o name')).toBe('');
  });
});
