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
import { ForbiddenException, Module, Scope } from '@nestjs/common';
import { APP_GUARD } from '@nestjs/core';
import { map } from 'rxjs';
import { serve } from '${pathToFileURL(join(repository, 'dist/src/index.js')).href}';

class OnlyAcme {
  canActivate(context) {
    if (/^(Batch|Transaction)$/.test(context.switchToRpc().getContext().command)) return true;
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
class NoEvictions {
  canActivate(context) {
    if (context.getType() === 'http') return !context.switchToHttp().getRequest().path.endsWith('/EvictTenant');
    const rpc = context.switchToRpc();
    return (rpc.getData().command ?? rpc.getContext().names[1]) !== 'EvictTenant';
  }
}
class NoLegacy {
  async canActivate(context) {
    const body = context.getType() === 'rpc' ? context.getArgByIndex(0) : context.getArgByIndex(0).body;
    return body?.data?.cell !== 'legacy';
  }
}
class Policies {}
Module({
  providers: [
    { provide: APP_GUARD, useClass: NoEvictions },
    { provide: APP_GUARD, useClass: NoLegacy, scope: Scope.REQUEST },
  ],
})(Policies);
await serve({ imports: [Policies], guards: [OnlyAcme], interceptors: [new Stamp()] });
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

const send = async (command: string, data: object) => {
  const response = await fetch(`${cluster.httpOf('n1')}/api/v1/commands/prod/${command}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ commandId: crypto.randomUUID(), data }),
  });
  return { status: response.status, body: (await response.json()) as object };
};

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
    const seen = ['prod', 'PlaceTenant', 'http'];
    expect(await send('PlaceTenant', place('acme'))).toMatchObject({ status: 200, body: { seen } });
    expect(await send('PlaceTenant', place('other'))).toMatchObject({ status: 403 });
    const wrong = await send('PlaceTenant', { tenantId: 'acme' });
    expect(wrong).toMatchObject({ status: 400, body: { error: { code: 'INVALID_ARGUMENT' } } });
  });

  it.each(['Batch', 'Transaction'])('see each command of a %s', async (name) => {
    const allowed = { command: 'PlaceTenant', data: place('acme') };
    const check = {
      command: 'check',
      data: { kind: 'tenant', id: 'acme' },
      expect: { exists: true },
    };
    for (const client of clients) await client.command(name, { commands: [allowed, check] });
    expect(await send(name, { commands: [allowed, check] })).toMatchObject({ status: 200 });
    for (const step of [
      { command: 'PlaceTenant', data: place('other') },
      { command: 'PlaceTenant', data: { tenantId: 'acme', cell: 'legacy' } },
      { command: 'EvictTenant', data: { tenantId: 'acme' } },
    ]) {
      const data = { commands: [allowed, step] };
      for (const client of clients)
        await expect(client.command(name, data)).rejects.toMatchObject({ code: 'FORBIDDEN' });
      expect(await send(name, data)).toMatchObject({ status: 403 });
    }
  });
});
