import { eventually } from '../process/child.js';
import type { Cluster } from '../topology/cluster.js';

const resolveMsMax = 90_000;

/** Waits until no replica has an open part or a commit record. Throws on timeout. */
export async function awaitNoOpenTransaction({ nodes }: Cluster): Promise<void> {
  for (const { name, options } of nodes) {
    const hasNone = async (): Promise<true> => {
      const response = await fetch(`http://127.0.0.1:${options.httpPort}/metrics`);
      const [, age] =
        /^metad_transaction_oldest_seconds\S* (\S+)/m.exec(await response.text()) ?? [];
      if (age === '0') return true;
      throw new Error(`metad_transaction_oldest_seconds is ${age}`);
    };
    await eventually(`the transactions on ${name} to finish`, hasNone, resolveMsMax, 250);
  }
}
