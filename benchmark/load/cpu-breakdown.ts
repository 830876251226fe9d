import type { PeerServers } from '../peers/peer.js';
import type { Figure } from '../report/report.js';
import { ownCpuSeconds, totalCpuSeconds } from './processor-use.js';

interface CpuBreakdown {
  /** Returns each component's CPU time per operation, given the number of operations. */
  figures(name: string, operations: number): Figure[];
}

/**
 * Measures the CPU time that each component of a store uses during `work`. The client is this
 * process, together with the child processes that end meanwhile.
 */
export async function cpuByComponent(
  servers: PeerServers,
  work: () => Promise<unknown>,
): Promise<CpuBreakdown> {
  const groups = Object.entries(servers.groups?.() ?? { servers: servers.pids() });
  const sample = (): Map<string, number> =>
    new Map([
      ...groups.map(([component, pids]) => [component, totalCpuSeconds(pids)] as const),
      ['client', ownCpuSeconds()],
    ]);
  const before = sample();
  await work();
  const after = sample();
  return {
    figures: (name, operations) =>
      [...after].map(([component, seconds]) => ({
        name: `${name}: CPU of ${component}`,
        unit: 'µs',
        value: Math.round(((seconds - (before.get(component) ?? 0)) * 1e6) / operations),
      })),
  };
}
