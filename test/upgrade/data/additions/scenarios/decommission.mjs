// The stages of decommissions, and the directories of a removed node. That node cannot start, so the scenario has a
// cluster of its own, and is listed under one store only.
import { renameSync, rmSync } from 'node:fs';
import { EmbeddedCluster } from '@trunkline/engine-embedded';
import * as protocol from '@trunkline/kafka-protocol';
import { newClient } from '../../../../e2e/cluster/recorder.ts';

const [LEAVING, REMOVING, REMOVED] = [2, 3, 4];
const DIRECTORY = `decommission/node-${REMOVED}`;
const SET_ASIDE = 'decommission/removed';

async function withCluster(use) {
  const { DECOMMISSION_STAGES, DECOMMISSION_STEPS, DecommissionNode } = protocol;
  const cluster = await EmbeddedCluster.start({ nodes: 4, dataDir: 'decommission' });
  const client = newClient(cluster.bootstrap, 'upgrade');
  const step = async (nodeId, name) => {
    const request = { nodeId, step: DECOMMISSION_STEPS.indexOf(name) };
    const { body } = await client.cluster.request({ kind: 'node', nodeId: 1 }, DecommissionNode, request);
    if (body.errorCode !== 0) throw new Error(body.errorMessage);
    return DECOMMISSION_STAGES[body.stage];
  };
  try {
    await cluster.waitUntilHealthy();
    await client.connect();
    await cluster.stop(REMOVED);
    return await use(step, cluster);
  } finally {
    await client.close();
    await cluster.close();
  }
}

export async function write() {
  await withCluster(async (step) => {
    for (const node of [LEAVING, REMOVING, REMOVED]) await step(node, 'start');
    for (const node of [REMOVING, REMOVED]) await step(node, 'commit');
    await step(REMOVED, 'finish');
  });
  renameSync(DIRECTORY, SET_ASIDE);
}

/** The cluster starts with an empty replacement of the removed node. */
export function read() {
  return withCluster(async (step, cluster) => {
    const stages = await Promise.all([LEAVING, REMOVING, REMOVED].map((node) => step(node, 'describe')));
    rmSync(DIRECTORY, { recursive: true });
    renameSync(SET_ASIDE, DIRECTORY);
    const outcome = await cluster.restart(REMOVED).then(String, String);
    return { stages, isKeptOut: outcome.includes('was decommissioned') };
  });
}

export const expected = () => ({ stages: ['leaving', 'removing', 'none'], isKeptOut: true });
