import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';

export type Environment = Record<string, string>;
/** The environment of each container, by every host name under which the others reach it. */
export type Containers = readonly { readonly hosts: readonly string[]; readonly environment: Environment }[];

export const deployFile = (name: string): string => readFileSync(`apps/broker/deploy/${name}`, 'utf8');

/** The arguments of a Dockerfile instruction in the final stage. */
export function instruction(name: string): string {
  const stage = readFileSync('apps/broker/Dockerfile', 'utf8')
    .replaceAll('\\\n', '')
    .split(/^FROM /m)
    .at(-1)!;
  return new RegExp(`^${name} (.*)$`, 'm').exec(stage)![1]!;
}

export function imageEnvironment(): Environment {
  const pairs = instruction('ENV').split(/\s+/);
  return Object.fromEntries(pairs.map((pair) => pair.split('=')).filter(([name]) => name !== 'PATH'));
}

type Parsed = ReturnType<typeof parse>;

export function composeServices(file: string): [string, Parsed][] {
  return Object.entries(parse(deployFile(file), { merge: true }).services);
}

export function composeContainers(file: string): Containers {
  return composeServices(file).map(([name, { environment }]) => ({
    hosts: [name],
    environment: Object.fromEntries(Object.entries(environment).map(([key, value]) => [key, String(value)])),
  }));
}

export function kubernetesObjects(file = 'kubernetes.yaml'): Parsed[] {
  return parseAllDocuments(deployFile(file)).map((document) => document.toJS());
}

/** What Kubernetes injects into every pod of a namespace that has a service named kafka. */
export const SERVICE_LINKS: Environment = {
  KAFKA_SERVICE_HOST: '10.96.0.7',
  KAFKA_SERVICE_PORT: '9092',
  KAFKA_SERVICE_PORT_KAFKA: '9092',
  KAFKA_PORT: 'tcp://10.96.0.7:9092',
  KAFKA_PORT_9092_TCP: 'tcp://10.96.0.7:9092',
  KAFKA_PORT_9092_TCP_ADDR: '10.96.0.7',
  KAFKA_PORT_9092_TCP_PORT: '9092',
  KAFKA_PORT_9092_TCP_PROTO: 'tcp',
};

/** Resolves the StatefulSet's field references and `$(NAME)` references, as the kubelet does. */
export function podContainers(): Containers {
  const { metadata, spec } = kubernetesObjects().find(({ kind }) => kind === 'StatefulSet');
  return Array.from({ length: spec.replicas }, (_, index) => {
    const pod = `${metadata.name}-${index}`;
    const fields: Environment = {
      'metadata.name': pod,
      'metadata.namespace': 'shop',
      "metadata.labels['apps.kubernetes.io/pod-index']": String(index),
    };
    const environment = { ...SERVICE_LINKS };
    for (const { name, value, valueFrom } of spec.template.spec.containers[0].env) {
      environment[name] =
        value?.replace(/\$\((\w+)\)/g, (all: string, other: string) => environment[other] ?? all) ??
        fields[valueFrom.fieldRef.fieldPath];
    }
    return { hosts: [`${pod}.${spec.serviceName}`, `${pod}.${spec.serviceName}.shop.svc`], environment };
  });
}

/** Every PromQL expression of the dashboard and the alert rules. */
export function monitoringQueries(): string[] {
  const { panels, templating } = JSON.parse(deployFile('grafana-dashboard.json'));
  const { groups } = parse(deployFile('prometheus-alerts.yaml'));
  return [
    ...[...panels.flatMap(({ targets }: Parsed) => targets), ...groups[0].rules].map(({ expr }) => expr),
    ...templating.list.flatMap(({ query }: Parsed) => /^label_values\((\w+),/.exec(query)?.[1] ?? []),
  ];
}

/** The metric names in an expression: the identifiers that are not functions, operators, labels or durations. */
export function metricsIn(query: string): string[] {
  const bare = query.replace(/\{[^}]*\}|\[[^\]]*\]|\bby \([^)]*\)|\b(?:or|and)\b/g, '');
  return [...bare.matchAll(/\b[a-z_]\w*\b(?!\s*\()/g)].map(([name]) => name);
}
