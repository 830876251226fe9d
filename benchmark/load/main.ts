import { connectPeer } from '../peers/clients.js';
import type { PeerAddress } from '../peers/peer.js';
import type { LoadPlan } from './load-plan.js';
import { runLoad } from './run-load.js';

/**
 * Entry point of the load generator. It takes the address of the store as an argument and receives
 * plans over IPC, one at a time. It is a separate process so that its CPU time is measured
 * separately and no store is charged for another store's client.
 */
async function main(): Promise<void> {
  const address = JSON.parse(process.argv[2] ?? '') as PeerAddress;
  const client = await connectPeer(address);
  process.on('message', (plan: LoadPlan) => {
    runLoad(client, plan).then(
      (result) => process.send?.({ result }),
      (error: unknown) => process.send?.({ error: String(error) }),
    );
  });
  process.once('disconnect', () => process.exit(0));
  process.send?.({ ready: true });
}

main().catch((error: unknown) => {
  process.send?.({ error: String(error) });
  process.exit(1);
});
