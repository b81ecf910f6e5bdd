import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { Bus, Reject } from '@trunkline/bus';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Durations, Login, Measure, Repeat, Users } from '../../../../test/cli/contracts.js';
import { TestCli } from '../in-process.js';

const CONTRACTS = ['--contracts', fileURLToPath(new URL('../../../../test/cli/contracts.ts', import.meta.url))];
let broker: EmbeddedBroker;
let bus: Bus;
const cli = new TestCli(() => broker.bootstrap);
const jobs: bigint[] = [];

beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  bus = new Bus({ service: 'timer', engine: broker.engine(), clock: nodeClock, random: nodeRandom });
  bus.declare([Users]);
  bus.work(Durations, ({ seconds }) => {
    jobs.push(seconds);
    if (seconds < 0n) throw new Reject('negative');
  });
  bus.respond(Measure, ({ seconds }) => ({ $typeName: 'google.protobuf.Int64Value' as const, value: seconds }));
  bus.respond(Login, () => 'token');
  bus.respondStream(Repeat, async function* (request) {
    yield* [request, request];
  });
  await bus.start();
});
afterAll(async () => {
  await bus.close();
  await broker.close();
});

describe('--contracts', () => {
  it.each([
    [[], 'durations'],
    [['--header', 'ce_type=own'], 'own'],
  ])('gives a job the type that a first worker on Apache Kafka requires (%j)', async (options, type) => {
    const other = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
    await using cleanup = new AsyncDisposableStack();
    cleanup.defer(() => other.close());
    const operator = new TestCli(() => other.bootstrap);
    await operator.output('topics', 'create', 'durations');
    await operator.output('produce', 'durations', '"1s"', ...options, ...CONTRACTS);
    expect(await operator.output('consume', 'durations', '-n', '1', '--format', '%{ce_type}')).toBe(type);
  });

  it('sends JSON as protobuf, and shows messages and dead letters as JSON', async () => {
    await cli.output('produce', 'durations', '"90s"', ...CONTRACTS);
    await cli.output('produce', 'durations', '"-1s"', '--delay', '1ms', ...CONTRACTS);
    const letters = await until('the second job is dead-lettered', async () => {
      const shown = await cli.json('dead', 'show', 'durations', ...CONTRACTS);
      return shown.length > 0 && shown;
    });
    expect([jobs, letters]).toMatchObject([[90n, -1n], [{ value: '"-1s"', error: { code: 'REJECTED' } }]]);
    expect(await cli.output('consume', 'durations', '-n', '1', '--format', '%s %{content-type}', ...CONTRACTS)).toBe(
      '"90s" application/protobuf; messageType=google.protobuf.Duration',
    );
    expect(await cli.output('tail', 'durations.workers.dead', '--value-only', ...CONTRACTS)).toBe('"-1s"\n');
  });

  it('shows a payload that does not fit unchanged, with a warning', async () => {
    await cli.output('produce', 'durations', '{}', '--content-type', 'application/json');
    const { stdout, stderr } = await cli.run(['tail', 'durations', '-n', '1', '--value-only', ...CONTRACTS]);
    expect([stdout, stderr]).toEqual(['{}\n', expect.stringContaining('its content type is application/json')]);
  });

  it('converts requests and responses, and knows which calls stream', async () => {
    expect(await cli.output('request', 'measure', '"1970-01-01T00:01:00Z"', ...CONTRACTS)).toBe('"60"\n');
    expect(await cli.output('request', 'repeat', '"/wA="', ...CONTRACTS)).toBe('"/wA="\n"/wA="\n');
  });

  it("stores a request's payload only if its contract has record: 'payloads'", async () => {
    expect(await cli.output('request', 'login', '"secret"', ...CONTRACTS)).toBe('"token"\n');
    await cli.output('request', 'login', '"without its contract"');
    expect(await cli.output('tail', 'login', '--value-only')).toBe('\n');
    await cli.output('request', 'measure', '"1970-01-01T00:02:00Z"', ...CONTRACTS);
    expect(await cli.output('tail', 'measure', '--value-only', ...CONTRACTS)).toContain('1970-01-01T00:02:00Z');
  });

  it.each([
    [['produce', 'durations', '"1s"', '"soon"'], 1, /value 2: invalid payload for durations.*\nNo messages were sent/],
    [['produce', 'users', '{"name":7}'], 1, /invalid payload for users: .*name/],
    [['consume', 'other'], 1, /exports no contract for other; it exports durations, login, measure, repeat, users/],
    [['request', 'users', '{}'], 2, /users is a topic, not a call/],
  ])('rejects %j', async (args, code, message) => {
    const result = await cli.run([...args, ...CONTRACTS]);
    expect(result).toMatchObject({ code, stdout: '', stderr: expect.stringMatching(message) });
  });
});
