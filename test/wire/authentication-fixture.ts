import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach } from '@jest/globals';
import type { Clock } from '@trunkline/kernel';
import { NodeNetwork, nodeClock } from '@trunkline/platform';
import { CreateDelegationToken, SaslAuthenticate, SaslHandshake, errorName } from '@trunkline/kafka-protocol';
import { type LinkClient, RecordingLogger, startTestBroker } from '@trunkline/test-support';

export const PLAIN_MODULE = 'org.apache.kafka.common.security.plain.PlainLoginModule required';
export const SCRAM_MODULE = 'org.apache.kafka.common.security.scram.ScramLoginModule required';

/** Returns a function that writes a file into a directory of this spec, and returns its path. */
export function scratchFiles(): (name: string, content: string | Uint8Array) => string {
  const dir = mkdtempSync(join(tmpdir(), 'trunkline-security-'));
  afterAll(() => rmSync(dir, { recursive: true, force: true }));
  return (name, content) => {
    writeFileSync(join(dir, name), content);
    return join(dir, name);
  };
}

/** Starts brokers that stop after each test. `skip` advances their monotonic clock without firing timers. */
export function brokersOfSpec() {
  let skippedMs = 0;
  const clock: Clock = {
    nowMs: () => nodeClock.nowMs(),
    monotonicMs: () => nodeClock.monotonicMs() + skippedMs,
    after: (delayMs, run) => nodeClock.after(delayMs, run),
  };
  const running: { stop(): Promise<void> }[] = [];
  afterEach(() => Promise.all(running.splice(0).map((one) => one.stop())));
  const start = async (config: Record<string, string>) => {
    const logger = new RecordingLogger();
    const all = { 'connection.failed.authentication.delay.ms': '0', ...config };
    const test = await startTestBroker({ network: new NodeNetwork(), clock, logger, config: all });
    running.push(test);
    const log = (): string => logger.lines.map(({ message }) => message).join('\n');
    const problems = (): string[] => test.broker.problems().map(({ message }) => message);
    return { test, log, problems, port: test.broker.addresses[0]!.advertised.port };
  };
  return { clock, skip: (ms: number): void => void (skippedMs += ms), running, start };
}

type Client = Pick<LinkClient, 'send'>;

/** The user that the broker sees on a connection. A rejected token request names its requester. */
export async function userOf(client: Client): Promise<string> {
  const request = { renewers: [], maxLifetimeMs: -1n };
  return (await client.send(CreateDelegationToken, 2, request)).principalName;
}

export async function saslStep(client: Client, message: string) {
  const response = await client.send(SaslAuthenticate, 2, { authBytes: Buffer.from(message) });
  const { errorCode, errorMessage, authBytes, sessionLifetimeMs } = response;
  return { error: errorName(errorCode), errorMessage, text: Buffer.from(authBytes).toString(), sessionLifetimeMs };
}

/** Sends the handshake and the first message. */
export async function logIn(client: Client, mechanism: string, message: string) {
  await client.send(SaslHandshake, 1, { mechanism });
  return saslStep(client, message);
}

export const bearer = (token: string, actAs = ''): string => `n,${actAs},\u0001auth=Bearer ${token}\u0001\u0001`;

/** A SCRAM-SHA-256 login that shares no code with the broker. `edit` changes the final message before it is signed. */
export async function scramLogIn(client: Client, name: string, password: string, edit = (text: string) => text) {
  const bare = `n=${name},r=own-nonce`;
  const first = await logIn(client, 'SCRAM-SHA-256', `n,,${bare}`);
  const [, nonce, salt = '', iterations] = /^r=(.+),s=(.+),i=(\d+)$/.exec(first.text) ?? [];
  const hmac = (key: Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();
  const salted = pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(iterations), 32, 'sha256');
  const clientKey = hmac(salted, 'Client Key');
  const final = edit(`c=biws,r=${nonce}`);
  const signed = `${bare},${first.text},${final}`;
  const signature = hmac(createHash('sha256').update(clientKey).digest(), signed);
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ signature[at]!)).toString('base64');
  const serverProof = `v=${hmac(hmac(salted, 'Server Key'), signed).toString('base64')}`;
  return { ...(await saslStep(client, `${final},p=${proof}`)), salt, serverProof };
}

/** An AlterUserScramCredentials request that sets a SCRAM-SHA-256 password. */
export function setPassword(name: string, password: string) {
  const salt = Buffer.from(`salt of ${name}`);
  const saltedPassword = pbkdf2Sync(password, salt, 4096, 32, 'sha256');
  return { deletions: [], upsertions: [{ name, mechanism: 1, iterations: 4096, salt, saltedPassword }] };
}
