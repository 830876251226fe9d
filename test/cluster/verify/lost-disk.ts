import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';
import type { Administration } from './administration.js';
import { awaitConvergence } from './settled.js';

const waitsMsMax = 60_000;

/**
 * The final test step: all nodes lose power and one also loses its disk. That node must wait and
 * log instructions for the operator. The others must become ready without it and retain every
 * acknowledged command. After the node is replaced, it must have the same state.
 */
export async function loseADisk(
  cluster: Cluster,
  administration: Administration,
  acknowledged: ReadonlyMap<number, number>,
): Promise<string[]> {
  const { nodes } = cluster;
  const [lost, ...others] = [...nodes].reverse();
  if (lost === undefined) return [];
  await Promise.all(nodes.map((node) => node.end('SIGUSR2')));
  for (const name of readdirSync(lost.dataDirectory)) {
    rmSync(join(lost.dataDirectory, name), { recursive: true });
  }
  for (const node of [lost, ...others]) node.launch();
  try {
    const isAsking = async (): Promise<boolean> => /metactl member replace/.test(lost.tail());
    await eventually(`${lost.name} to log instructions for its lost disk`, isAsking, waitsMsMax);
    await Promise.all(others.map((node) => node.ready()));
    const found = await awaitConvergence(administration, others.length, acknowledged);
    if (found.length > 0) return found;
    await eventually(`${lost.name} to be replaced`, async () => {
      await administration.ask(0, 'member', 'replace', { node: lost.name });
      return true;
    });
    await lost.ready();
    return await awaitConvergence(administration, nodes.length, acknowledged);
  } catch (error) {
    return [`after a lost disk: ${String(error)}`];
  }
}
