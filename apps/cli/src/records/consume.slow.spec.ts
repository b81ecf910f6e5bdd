import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { KafkaClient } from '@trunkline/kafka-client';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { silentLogger, utf8 } from '@trunkline/kernel';
import { NodeNetwork, compression, crc32c, nodeClock, nodeRandom, nodeScramHashes } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { TestCli } from '../in-process.js';

let broker: EmbeddedBroker;
let client: KafkaClient;
const cli = new TestCli(() => broker.bootstrap);

const BINARY = Uint8Array.of(0xff, 0, 10);
const NOW_MS = Date.now() - 1_000;
const ODD_RECORDS = [
  { key: utf8('ada'), value: utf8('{"id":9007199254740993}'), headers: [{ key: 'via', value: utf8('web') }] },
  { key: BINARY, value: BINARY, headers: [utf8('1'), null, BINARY].map((value) => ({ key: 'hop', value })) },
  { key: utf8('gone'), value: null, headers: [] },
  { key: utf8(''), value: utf8(''), headers: [] },
  { key: null, value: utf8('base64:/w=='), headers: [] },
  { key: null, value: utf8('\ufeffé\r\n\u2028😀\u001b[2J'), headers: [{ key: 'ü', value: utf8('') }] },
].map((record, index) => ({ ...record, partition: 1, timestampMs: NOW_MS + index }));

beforeAll(async () => {
  broker = await EmbeddedBroker.start({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
  const ports = { clock: nodeClock, random: nodeRandom, crc32c, compression, hashes: nodeScramHashes };
  client = new KafkaClient(
    { bootstrap: broker.bootstrap },
    { ...ports, network: new NodeNetwork(), logger: silentLogger },
  );
  await createTopic('odd', 2);
  const producer = client.producer();
  await Promise.all(ODD_RECORDS.map((record) => producer.send({ topic: 'odd', ...record })));
});
afterAll(async () => {
  await client.close();
  await broker.close();
});

async function createTopic(name: string, partitions: number, values = 0) {
  await cli.output('topics', 'create', name, '-p', String(partitions));
  for (let partition = 0; partition < partitions && values > 0; partition++) {
    const own = Array.from({ length: values }, (_, index) => `${partition}-${index}`);
    await cli.output('produce', name, '-p', String(partition), ...own);
  }
}
const lines = (text: string) => text.split('\n').slice(0, -1);

describe('output formats', () => {
  it('--value-only writes the exact bytes to a pipe, and escapes them on a terminal', async () => {
    const piped = await cli.run(['consume', 'odd', '--value-only']);
    expect(piped.stdoutBytes).toEqual(
      Buffer.concat(ODD_RECORDS.flatMap(({ value }) => [value ?? utf8(''), utf8('\n')])),
    );
    const { stdout } = await cli.run(['tail', 'odd', '--value-only'], { isTTY: true });
    expect(stdout).toContain('\nbase64:/wAK\n');
    expect(stdout).toContain('\\u001b[2J');
  });

  it('--pretty keeps large integers', async () => {
    const output = await cli.output('consume', 'odd', '--value-only', '--pretty', '-k', 'ada');
    expect(output).toBe('{\n  "id": 9007199254740993\n}\n');
  });

  it.each([
    ['%t/%p/%o\\t%K %S\\n', 'odd/1/0\t3 23\nodd/1/1\t3 3\nodd/1/2\t4 -1\n'],
    ['%k{hex}=%v{base64};', '616461=eyJpZCI6OTAwNzE5OTI1NDc0MDk5M30=;ff000a=/wAK;676f6e65=;'],
    ['[%{via}%{hop}{hex}]%%\\x00', '[web]%\0[ff000a]%\0[]%\0'],
    ['%T ', `${NOW_MS} ${NOW_MS + 1} ${NOW_MS + 2} `],
  ])('--format %s', async (format, expected) => {
    expect(await cli.output('consume', 'odd', '-n', '3', '--format', format)).toBe(expected);
  });

  it.each([
    [['--format', '%z'], 'Unknown placeholder %z'],
    [['--format', '100%'], 'Unknown placeholder %;'],
    [['--value-only', '-o', 'json'], '--value-only cannot be used with --output json'],
    [['--group', 'g', '-k', 'ada'], 'cannot be used with'],
    [['--group', 'g', '--from', '15m'], 'groups reset'],
  ])('rejects %j', async (flags, message) => {
    const result = await cli.run(['consume', 'odd', ...flags]);
    expect(result).toMatchObject({ code: 2, stdout: '', stderr: expect.stringContaining(message) });
  });

  it('limits only the default and JSON formats to 100 messages', async () => {
    await createTopic('long', 1, 150);
    const formats = [[], ['-o', 'json'], ['--export'], ['--value-only']];
    const outputs = await Promise.all(formats.map((flags) => cli.output('consume', 'long', ...flags)));
    expect(outputs.map((output) => lines(output).length)).toEqual([100, 100, 150, 150]);
  });

  it('--follow continues with new messages', async () => {
    await createTopic('live', 1, 1);
    const command = cli.start(['consume', 'live', '--follow', '--value-only', '-n', '2']);
    await until('the stored message is printed', () => command.stdout() !== '');
    await cli.output('produce', 'live', 'new');
    expect(await command.result).toMatchObject({ code: 0, stdout: '0-0\nnew\n' });
  });
});

describe('export and import', () => {
  it('restores keys, values, headers, partitions and timestamps, also after PowerShell saved the file', async () => {
    await createTopic('copy', 2);
    const stdin = Buffer.from(
      `\ufeff${await cli.output('consume', 'odd', '--export')}`.replaceAll('\n', '\r\n'),
      'utf16le',
    );
    const flags = ['--input', 'export', '--keep-partitions', '--keep-timestamps'];
    expect(await cli.run(['produce', 'copy', ...flags], { stdin })).toMatchObject({ code: 0, stderr: '' });
    const consumer = client.consumer();
    await consumer.assign([{ topic: 'copy', partition: 1, offset: 0 }]);
    const hex = (bytes: Uint8Array | null) => bytes && Buffer.from(bytes).toString('hex');
    for (const expected of ODD_RECORDS) {
      const record = (await consumer[Symbol.asyncIterator]().next()).value!;
      const [actual, wanted] = [record, expected].map(({ key, value, headers, timestampMs }) => {
        return [hex(key), hex(value), headers.map((header) => [header.key, hex(header.value)]), timestampMs];
      });
      expect(actual).toEqual(wanted);
    }
    await consumer.close();
  });

  it('does not mistake an export for values, or --output json for an export', async () => {
    await createTopic('single', 1);
    const exported = await cli.output('consume', 'odd', '--export');
    const errors = [
      [exported, [], 'use --input export'],
      [exported, ['--input', 'export', '--keep-partitions'], 'line 1: single has no partition 1'],
      [await cli.output('consume', 'odd', '-o', 'json'), ['--input', 'export'], 'line 1: unknown field "time"'],
      ['{"value":{"base64":"a?b"}}', ['--input', 'export'], '"value" is not valid base64'],
      ['{"key":"a"}', ['--input', 'export'], '"value" must be a string, null or'],
    ] as const;
    for (const [stdin, flags, message] of errors) {
      const result = await cli.run(['produce', 'single', ...flags], { stdin });
      expect(result).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining(message) });
    }
  });
});

describe('consume --group', () => {
  const inGroup = (topic: string, ...flags: string[]) => [
    'consume',
    topic,
    '-g',
    `${topic}-g`,
    '--value-only',
    ...flags,
  ];

  it('prints each message once over several runs', async () => {
    await createTopic('shared', 2, 3);
    const first = lines(await cli.output(...inGroup('shared', '-n', '2')));
    const second = lines(await cli.output(...inGroup('shared')));
    expect([first.length, [...first, ...second].toSorted()]).toEqual([2, ['0-0', '0-1', '0-2', '1-0', '1-1', '1-2']]);
    expect(await cli.run(inGroup('shared'))).toMatchObject({ code: 0, stdout: '' });
  });

  it('does not commit a message whose write failed', async () => {
    await createTopic('piped', 1, 4);
    expect(await cli.run(inGroup('piped'), { closeAfterWrites: 2 })).toMatchObject({ code: 0, stdout: '0-0\n0-1\n' });
    expect(await cli.output(...inGroup('piped'))).toBe('0-2\n0-3\n');
  });

  it('remembers where --from latest started, and commits on Ctrl-C', async () => {
    await createTopic('late', 1, 2);
    expect(await cli.output(...inGroup('late', '--from', 'latest'))).toBe('');
    await cli.output('produce', 'late', 'new');
    const command = cli.start(inGroup('late', '--from', 'latest', '--follow'));
    await until('the message is printed', () => command.stdout() !== '');
    const stderr = expect.stringMatching(/^group late-g keeps its position.*groups delete late-g"\n$/);
    expect(await command.interrupt()).toMatchObject({ code: 130, stdout: 'new\n', stderr });
    expect(await cli.json('groups', 'describe', 'late-g')).toMatchObject([{ members: [], partitions: [{ lag: 0 }] }]);
  });

  it('asks before it takes jobs from the workers of a queue', async () => {
    const result = await cli.run(['consume', 'odd', '-g', 'odd.workers']);
    expect(result).toMatchObject({ code: 1, stdout: '', stderr: expect.stringContaining('--yes') });
  });
});
