import type { TestNode } from '../fixtures/cluster/test-node.js';

/** Returns the ranges of log indexes whose events a node process has logged as undeliverable. */
export function loggedGaps(node: TestNode): { partition: number; from: number; to: number }[] {
  const lines = node.text.match(/^\{.*"from":\d+.*event handlers.*\}$/gm) ?? [];
  return lines.map((line) => JSON.parse(line));
}

/** Returns the sum of a running node's counters of such gaps. */
export async function countedGaps(node: TestNode): Promise<number> {
  const metrics = await (await fetch(`${node.http}/metrics`)).text();
  const samples = metrics.matchAll(/^metad_handler_skipped_entries_total\S* (\d+)$/gm);
  return [...samples].reduce((sum, [, value]) => sum + Number(value), 0);
}
