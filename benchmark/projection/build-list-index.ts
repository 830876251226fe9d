import { eventually } from '../../test/cluster/process/child.js';
import type { MetadServers } from '../peers/metad/servers.js';

/**
 * Repeats a list on every node until the node answers it from memory. A node begins to build its index
 * at the first list, and reads the table until the index is complete.
 */
export async function buildListIndex(
  { nodes }: MetadServers,
  namespace: string,
  query: string,
  params: object,
): Promise<void> {
  const headers = { 'content-type': 'application/json' };
  const list = { method: 'POST', headers, body: JSON.stringify({ params }) };
  for (const { options } of nodes) {
    const url = `http://127.0.0.1:${options.httpPort}`;
    const countPages = async (): Promise<number> => {
      const metrics = await (await fetch(`${url}/metrics`)).text();
      return Number(/^metad_list_index_pages_total\S* (\d+)/m.exec(metrics)?.[1]);
    };
    const before = await countPages();
    const isBuilt = async (): Promise<boolean> => {
      await (await fetch(`${url}/api/v1/queries/${namespace}/${query}`, list)).text();
      return (await countPages()) > before;
    };
    await eventually(`the list index of ${url}`, isBuilt, 120_000);
  }
}
