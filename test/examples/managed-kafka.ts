// The examples of docs/engines/managed-kafka.md for managed Kafka services.
import { kafka } from 'trunkline/kafka';

/** The function of this name in the package aws-msk-iam-sasl-signer-js. */
type GenerateAuthToken = (options: { region: string }) => Promise<{ token: string }>;

export function onAmazonMsk(brokers: string[], region: string, generateAuthToken: GenerateAuthToken) {
  kafka({
    brokers, // the cluster's IAM endpoints, on port 9098
    tls: true,
    sasl: { mechanism: 'OAUTHBEARER', token: () => generateAuthToken({ region }) },
    replicationFactor: 3,
    topicConfigs: { 'min.insync.replicas': 2 }, // not on MSK Serverless, which rejects this config
  });
}

export function onConfluentCloud(brokers: string[], apiKey: string, apiSecret: string) {
  kafka({
    brokers, // the cluster's bootstrap server, on port 9092
    tls: true,
    sasl: { mechanism: 'PLAIN', username: apiKey, password: apiSecret },
    graceMs: 45_000,
  });
}

export function onEventHubs(namespace: string, connectionString: string) {
  kafka({
    brokers: [`${namespace}.servicebus.windows.net:9093`],
    tls: true,
    sasl: { mechanism: 'PLAIN', username: '$ConnectionString', password: connectionString },
    maxRequestBytes: 1_000_000,
    connectionsMaxIdleMs: 180_000,
    keepAliveMs: 60_000,
    requestTimeoutMs: 60_000,
    deliveryTimeoutMs: 120_000,
    graceMs: 30_000,
    heartbeatMs: 3_000,
  });
}
