import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { PLACEMENT_TEST_KIND } from '../../../src/application/testing/placement-kind.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const repository = join(import.meta.dirname, '../../..');
const program = `
import { appendFileSync } from 'node:fs';
import { Module } from '@nestjs/common';
import { EventsHandler } from '@nestjs/cqrs';
import { map } from 'rxjs';
import { CommittedEvent, KindEvent, serve } from '${pathToFileURL(join(repository, 'dist/src/index.js')).href}';

class TenantMoved extends CommittedEvent {}
KindEvent('placement')(TenantMoved);

class RecordMoves {
  handle({ input, origin }) {
    appendFileSync(new URL('moves', import.meta.url), input.to + ' ' + origin.correlationId + ';');
  }
}
EventsHandler(TenantMoved)(RecordMoves);

class Moves {}
Module({ providers: [RecordMoves] })(Moves);

const guard = { canActivate: (context) => context.switchToRpc().getData().data.to !== 'legacy' };
const stamp = {
  intercept: (context, next) =>
    next.handle().pipe(map((reply) => ({ ...reply, seen: context.switchToRpc().getContext().command }))),
};
await serve({ imports: [Moves], guards: [guard], interceptors: [stamp] });
`;

let folder: string;
let cluster: TestCluster;

beforeAll(async () => {
  folder = mkdtempSync(join(repository, 'dist/declared-'));
  const path = join(folder, 'program.mjs');
  writeFileSync(path, program);
  writeFileSync(join(folder, 'moves'), '');
  cluster = await TestCluster.start({ program: path, nodes: 1, partitions: 2, database: true });
  await cluster.admin('_any', 'kind.apply', { written: PLACEMENT_TEST_KIND });
  await cluster.client.command('AdmitTenant', { tenant: 'acme', cell: 'eu-1' });
  await cluster.settled();
});

afterAll(async () => {
  await cluster?.close();
  rmSync(folder, { recursive: true, force: true });
});

async function move(to) {
  const answer = await fetch(`${cluster.httpOf('n1')}/api/v1/commands/prod/MoveTenant`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      commandId: randomUUID(),
      data: { tenant: 'acme', to },
      meta: { correlationId: 'c1' },
    }),
  });
  return answer.json();
}

it('passes a declared command from HTTP through the guards to a handler and a watch', async () => {
  const watch = await fetch(`${cluster.httpOf('n1')}/api/v1/watch/prod?kind=placement`);
  expect(await move('legacy')).toMatchObject({ error: { code: 'FORBIDDEN' } });
  expect(await move('eu-2')).toMatchObject({ outcome: 'applied', seen: 'MoveTenant' });

  const change = /event: change\ndata: (.*)\n/;
  let text = '';
  for await (const part of watch.body.pipeThrough(new TextDecoderStream())) {
    text += part;
    if (change.test(text)) break;
  }
  expect(JSON.parse(change.exec(text)[1])).toMatchObject({
    type: 'PlacementChanged',
    intent: { command: 'MoveTenant', event: 'TenantMoved', input: { to: 'eu-2' } },
    correlationId: 'c1',
  });
  const moves = () => readFileSync(join(folder, 'moves'), 'utf8');
  await eventually('the handler has run', () => moves() !== '');
  expect(moves()).toBe('eu-2 c1;');
});

it('gives the origin of a change to Catchup', async () => {
  const meta = { correlationId: 'c2' };
  const { position } = await cluster.client.command('AdmitTenant', { tenant: 'b', cell: 'eu-1' });
  await cluster.client.command('MoveTenant', { tenant: 'b', to: 'eu-2' }, { meta });
  const { items } = await cluster.client.query('Catchup', { after: position });
  expect(items).toMatchObject([
    { intent: { event: 'TenantMoved', input: { to: 'eu-2' } }, ...meta },
  ]);
});

it('audits the rejection of a declared command without its input', async () => {
  expect(await move('eu-2')).toMatchObject({ error: { code: 'RULE_VIOLATED' } });
  const audit = await eventually('the rejection is in the audit log', async () => {
    const text = JSON.stringify(await cluster.admin('_any', 'audit.list', { kind: 'command' }));
    return text.includes('check: elsewhere') && text;
  });
  expect(audit).toContain('MoveTenant');
  expect(audit).not.toMatch(/eu-2|legacy/);
});
