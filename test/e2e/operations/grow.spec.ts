import { rmSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Admin } from '@trunkline/kafka-client';
import { startBrokerProcess, until } from '@trunkline/test-support';
import { newClient } from '../cluster/recorder.js';
import { Nodes } from './nodes.js';

const LIMIT_MS = 60_000;
let nodes: Nodes;
let clusterId: string;

async function withAdmin<T>(id: number, use: (admin: Admin) => Promise<T>): Promise<T> {
  const client = newClient(nodes.address(id), 'operator');
  return use(client.admin()).finally(() => client.close());
}

const topicsOf = (id: number) => withAdmin(id, async ({ topics }) => (await topics.list()).map(({ name }) => name));
const logOf = (id: number) => nodes.process(id).lines.join('\n');
const startNewNodes = () => Promise.all([nodes.start(2), nodes.start(3)]);
const killNewNodes = () => Promise.all([nodes.kill(2), nodes.kill(3)]);

beforeAll(async () => {
  nodes = await Nodes.create(3);
});
afterAll(() => nodes.close());

// The tests are the steps of one growth.
describe('a grown node', () => {
  it('is converted from the directory of a single broker', async () => {
    expect(nodes.offline('grow', nodes.dataDir(1))).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("holds no broker's metadata"),
    });
    const single = await startBrokerProcess(Number(nodes.address(1).split(':')[1]), nodes.dataDir(1));
    await withAdmin(1, async ({ topics }) => (await topics.create([{ name: 'orders' }])).check()).finally(() =>
      single.stop(),
    );
    const { stdout, stderr } = nodes.offline('grow', nodes.dataDir(1));
    clusterId = /cluster\.id=([\w-]+)/.exec(stdout)![1]!;
    expect(stderr).toBe('checking the metadata log\nconverting the metadata log\n');
  });

  it('keeps its metadata when new nodes found a cluster of their own while it runs', async () => {
    await nodes.start(1);
    nodes.process(1).child.kill('SIGSTOP');
    for (const id of [2, 3]) nodes.format(id, clusterId);
    await startNewNodes();
    await killNewNodes(); // Their second election has a later epoch than a first one.
    await startNewNodes();
    nodes.process(1).child.kill('SIGCONT');
    await until('it reports them', () => logOf(1).includes('belongs to a separate quorum'), 20_000).catch((reason) => {
      throw new Error(logOf(1), { cause: reason });
    });
    await until('they report it', () => (logOf(2) + logOf(3)).includes('formatted without --join'), LIMIT_MS);
    expect({ grown: await topicsOf(1), founded: await topicsOf(2) }).toEqual({ grown: ['orders'], founded: [] });
  });

  it('does not start beside that cluster', async () => {
    await nodes.stop(1);
    await expect(nodes.start(1)).rejects.toThrow('leads a separate quorum');
  });

  it('is joined by the new nodes once they are formatted with --join', async () => {
    await killNewNodes();
    for (const id of [2, 3]) {
      rmSync(nodes.dataDir(id), { recursive: true });
      nodes.format(id, clusterId, '--join');
    }
    await nodes.start(1);
    await startNewNodes();
    const grow = (...flags: string[]) => nodes.cli.run(['cluster', 'grow', ...flags]);
    expect(await grow('--dry-run')).toMatchObject({ code: 0, stdout: expect.stringContaining('would make node 2') });
    expect((await withAdmin(1, ({ cluster }) => cluster.describeQuorum())).voters).toHaveLength(1);
    expect(await grow('--yes')).toMatchObject({ code: 0 });
    expect(await topicsOf(2)).toEqual(['orders']);
  });
});
