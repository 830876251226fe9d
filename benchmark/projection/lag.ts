import type { MetadServers } from '../peers/metad/servers.js';

export interface ProjectionListReply {
  readonly items: readonly {
    readonly name: string;
    readonly state: string;
    readonly lagEntries: number;
    readonly lagMs: number;
  }[];
}

/** Returns the largest lag on any node, in log entries. Paused projections do not count. */
export async function largestLag(servers: MetadServers): Promise<number> {
  const lags = await Promise.all(
    servers.nodes.map(async ({ name }) => {
      const { items } = (await servers.admin(name, 'projection', 'list')) as ProjectionListReply;
      const running = items.filter(({ state }) => state !== 'paused');
      return Math.max(0, ...running.map(({ lagEntries }) => lagEntries));
    }),
  );
  return Math.max(...lags);
}
