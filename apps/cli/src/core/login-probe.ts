import { type KafkaClient, KafkaError } from '@trunkline/kafka-client';
import { Metadata } from '@trunkline/kafka-protocol';

const ATTEMPTS = 3;
const TIMEOUT_MS = 2_000;

/**
 * Whether the brokers disconnect a client that has not logged in. A SASL listener responds to ApiVersions and closes
 * the connection at any other request, without a reason, so a command would retry until its timeout.
 */
export async function requiresLogin({ cluster }: KafkaClient, signal: AbortSignal): Promise<boolean> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    try {
      await cluster.request({ kind: 'anyone' }, Metadata, { topics: [] }, { timeoutMs: TIMEOUT_MS, signal });
      return false;
    } catch (reason) {
      // The command itself retries or reports any other failure.
      if (!(reason instanceof KafkaError) || reason.code !== 'DISCONNECTED') return false;
    }
  }
  return true;
}
