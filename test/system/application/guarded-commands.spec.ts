import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient, type MetadError } from '@metad/client';
import { patienceMs } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

/** `program` below is an application that embeds metad with its own guard and interceptor. */
const repository = join(import.meta.dirname, '../../..');
const program = `
import { ForbiddenException } from '@nestjs/common';
import { map } from 'rxjs';
import { serve } from '${pathToFileURL(join(repository, 'dist/src/index.js')).href}';

class OnlyAcme {
  canActivate(context) {
    const { tenantId } = context.switchToRpc().getData().data;
    if (tenantId === 'banned') throw new ForbiddenException('banned is not served');
    return tenantId === 'acme';
  }
}
class Stamp {
  intercept(context, next) {
    const { namespace, command, via } = context.switchToRpc().getContext();
    return next.handle().pipe(map((reply) => ({ ...reply, seen: [namespace, command, via] })));
  }
}
await serve({ guards: [OnlyAcme], interceptors: [new Stamp()] });
`;

let folder: string;
let cluster: TestCluster;
const clients: MetadClient[] = [];

beforeAll(async () => {
  folder = mkdtempSync(join(repository, 'dist/guarded-'));
  const path = join(folder, 'program.mjs');
  writeFileSync(path, program);
  cluster = await TestCluster.start({ program: path });
  for (const routing of ['any', 'leader'] as const) {
    const options = {
      servers: cluster.broker.url,
      subjectPrefix: cluster.broker.prefix,
      namespace: 'prod',
      routing,
      timeoutMs: patienceMs,
    };
    clients.push(await MetadClient.connect(options));
  }
});
afterAll(async () => {
  for (const client of clients) await client.close();
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
});

const place = (tenantId: string) => ({ tenantId, cell: 'eu-1' });

describe("an application's guards and interceptors", () => {
  it('see every command over NATS, through any node and at its leader', async () => {
    for (const client of clients) {
      const reply = await client.command('PlaceTenant', place('acme'));
      expect(reply).toMatchObject({ seen: ['prod', 'PlaceTenant', 'nats'] });
      const refused = client.command('PlaceTenant', place('other'));
      await expect(refused).rejects.toMatchObject({ code: 'FORBIDDEN', definite: true });
      const error = await client
        .command('PlaceTenant', place('banned'))
        .catch((e: MetadError) => e);
      expect((error as MetadError).message).toBe('banned is not served');
    }
  });

  it('see commands over HTTP, and pass errors of the service through', async () => {
    const send = async (command: string, data: object) => {
      const response = await fetch(`${cluster.httpOf('n1')}/api/v1/commands/prod/${command}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ commandId: crypto.randomUUID(), data }),
      });
      return { status: response.status, body: (await response.json()) as object };
    };
    const seen = ['prod', 'PlaceTenant', 'http'];
    expect(await send('PlaceTenant', place('acme'))).toMatchObject({ status: 200, body: { seen } });
    expect(await send('PlaceTenant', place('other'))).toMatchObject({ status: 403 });
    const wrong = await send('PlaceTenant', { tenantId: 'acme' });
    expect(wrong).toMatchObject({ status: 400, body: { error: { code: 'INVALID_ARGUMENT' } } });
  });
});
