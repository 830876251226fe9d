import { eventually } from '../process/child.js';
import type { Administration } from './administration.js';

const settleMsMax = 120_000;

/**
 * Waits until every partition has exactly `factor` open replicas, and no node holds two more than
 * another. The nodes themselves are asked, not only partition 0. Throws on timeout.
 */
export async function awaitEvenPlacement(
  administration: Administration,
  { nodes, partitions }: { readonly nodes: number; readonly partitions: number },
  factor: number,
): Promise<void> {
  const isEven = async (): Promise<true> => {
    const { settled } = await administration.ask<{ settled: boolean }>(0, 'cluster', 'placement');
    if (!settled) throw new Error('replicas are still moving');
    const all = await Promise.all(
      Array.from({ length: nodes }, (_, node) => administration.describe(node)),
    );
    const held = all.map((one) => one.map(({ partition }) => partition).filter((id) => id > 0));
    const counts = held.map(({ length }) => length);
    const copies = Array.from(
      { length: partitions },
      (_, at) => held.filter((one) => one.includes(at + 1)).length,
    );
    const isBalanced = Math.max(...counts) - Math.min(...counts) <= 1;
    if (isBalanced && copies.every((count) => count === Math.min(factor, nodes))) return true;
    throw new Error(held.map((one, at) => `n${at + 1} holds ${one.join()}`).join('; '));
  };
  await eventually('the replicas to be placed evenly', isEven, settleMsMax, 500);
}
