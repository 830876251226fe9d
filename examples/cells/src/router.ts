import { createServer } from 'node:http';
import { MetadClient } from '@metad/client';
import { PlacementKind } from './metad-kinds.js';

const servers = process.env.NATS_URL ?? 'nats://127.0.0.1:4222';
const metad = await MetadClient.connect({ servers, namespace: 'prod' });
const placements = metad.kind(PlacementKind).cache({ maxStaleMs: 3_000 });
await placements.ready();

createServer(({ url = '/' }, response) => {
  try {
    const placement = placements.get(url.slice(1));
    response.writeHead(placement ? 200 : 404).end(JSON.stringify({ cell: placement?.data.cell }));
  } catch {
    response.writeHead(503).end(); // The copy may be too old.
  }
}).listen(Number(process.env.PORT ?? 3001), '127.0.0.1', () => console.log('router ready'));
