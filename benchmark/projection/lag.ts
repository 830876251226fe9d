import type { MetadServers } from '../peers/metad/servers.js';

export interface ProjectionListReply {
  readonly items: readonly {
    readonly name: string;
    readonly lagEntries: number;
    readonly lagMs: number;
  }[];
}

/** Returns the largest projection lag on any node, in log entries. */
export async function largestLag(servers: MetadServers): Promise<number> {
  const lags = await Promise.all(
    servers.nodes.map(async ({ name }) => {
      const { items } = (await servers.admin(name, 'projection', 'list')) as ProjectionListReply;
      return Math.max(0, ...items.map(({ lagEntries }) => lagEntries));
    }),
  );
  return Math.max(...lags);
}
