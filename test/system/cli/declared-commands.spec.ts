import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { startMetactl } from '../../fixtures/cli/metactl.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

// The tests share one node, and run in order. Capacity needs a gathered namespace.

const KINDS = `kind: cell
about: A cell
key: [cell]
fields:
  slots: { type: integer }
  free: { type: integer, remainderOf: slots }
---
kind: placement
about: The cell that hosts a tenant
key: [tenant]
references: [{ kind: cell, by: [cell] }]
consumes: cell.free
fields:
  cell: { type: id, commandsOnly: true }
  movedAt: { type: time, optional: true, commandsOnly: true }
  weight: { type: integer, default: 1, commandsOnly: true }
  note: { type: text, optional: true }
commands:
  MoveTenant:
    about: Moves a tenant to another cell
    input: { to: { type: id }, ticket: { type: text, optional: true, maxLength: 80 } }
    require:
      elsewhere: { rule: input.to != self.cell, message: the tenant is there already }
    set: { cell: input.to, movedAt: now }
    event: TenantMoved
  ReleaseWeight:
    input: { by: { type: integer, about: The change }, note: { type: boolean, default: false } }
    set: { weight: self.weight + input.by }
    event: WeightReleased
  DropTenant: { effect: delete, event: TenantDropped }
`;

let cluster: TestCluster;
const env = () => ({ METAD_NAMESPACE: cluster.namespace });
const metactl = (line: string, ...rest: string[]) =>
  cluster.metactl([...line.split(' '), ...rest], env());

async function succeed(line: string, ...rest: string[]) {
  const run = await metactl(line, ...rest);
  expect(run).toMatchObject({ code: 0 });
  return run.out;
}

function file(name: string, content: string | object) {
  const path = join(cluster.folder, name);
  writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
  return path;
}

const place = (tenant: string) => cluster.client.command('PutPlacement', { tenant, cell: 'a' });
const read = async (tenant: string) =>
  JSON.parse(await succeed(`get placement ${tenant} -o json`)).item.data;

beforeAll(async () => {
  cluster = await TestCluster.start({ database: true, env: { METAD_GATHERED_NAMESPACES: '*' } });
  expect(await metactl('kind apply -f', file('kinds.yaml', KINDS))).toMatchObject({
    code: 0,
    err: '',
  });
  for (const cell of ['a', 'b']) await cluster.client.command('PutCell', { cell, slots: 50 });
});
afterAll(() => cluster.close());

describe('cmd', () => {
  beforeAll(() => place('acme'));

  it('names the declared event, and keeps the reply in JSON', async () => {
    expect(await succeed('cmd MoveTenant --set tenant=acme to=b')).toMatch(
      /^applied: TenantMoved, 2 CellChanged acme, version \d+\n$/,
    );
    const reply = JSON.parse(await succeed('cmd MoveTenant --set tenant=acme to=a -o json'));
    expect(reply.events[0].type).toBe('PlacementChanged');
    expect(await succeed('cmd DropTenant --set tenant=acme --dry-run')).toMatch(
      /^would apply: TenantDropped, CellChanged/,
    );
  });

  it('converts the data by the inputs, and the preconditions by the fields', async () => {
    await succeed('cmd ReleaseWeight --set tenant=acme by=2 note=true --expect weight=1');
    await succeed('cmd ReleaseWeight -f', file('data.json', { tenant: 'acme', by: '10' }));
    expect(await read('acme')).toMatchObject({ weight: 13 });
  });

  it('names the events of steps, unless a step may have made none', async () => {
    const step = (by) => ({ command: 'ReleaseWeight', data: { tenant: 'acme', by } });
    const batch = (...commands) => succeed('cmd Batch -f', file('batch.json', { commands }));
    expect(await batch(step('1'), step(1))).toMatch(/^applied: 2 WeightReleased acme/);
    const patch = { command: 'PatchPlacement', data: { tenant: 'acme', note: 'n' } };
    expect(await batch(step(0), patch)).toMatch(/^applied: PlacementChanged acme/);
  });

  it('lists the declared commands and their inputs in its help', async () => {
    expect(await succeed('cmd --help')).toMatch(/MoveTenant +placement +Moves a tenant to/);
    const help = await succeed('cmd MoveTenant --help');
    expect(help).toContain('Its event is TenantMoved.\nMoves a tenant to another cell\n');
    expect(help).toMatch(/\n {2}to +string +required[^]*elsewhere {2}input.to != self.cell\n/);
    expect((await metactl('cmd MoveTennant --help')).err).toContain('MoveTenant');
  });

  it('is completed by the shell', async () => {
    const commands = await succeed('completion commands');
    expect(commands).toContain('\nMoveTenant\tMoves a tenant to another cell\n');
    const fields = await succeed('completion fields=ReleaseWeight');
    expect(fields).toBe('tenant=\nby=\tThe change\nnote=\n');
    const script = `${await succeed('completion bash')}
      metactl() { cat "$FOLDER/$2"; }
      COMP_WORDS=(metactl "$@") COMP_CWORD=$#; _metactl; echo "\${COMPREPLY[*]}"`;
    file('commands', commands);
    file('fields=ReleaseWeight', fields);
    const complete = async (line) => {
      const args = ['-c', script, 'bash', ...line.split(' ')];
      const options = { env: { ...process.env, FOLDER: cluster.folder } };
      return (await promisify(execFile)('bash', args, options)).stdout.trim();
    };
    expect(await complete('cmd MoveT')).toBe('MoveTenant');
    expect(await complete('cmd ReleaseWeight -n prod --set ')).toBe('tenant= by= note=');
    expect(await complete('cmd ReleaseWeight --set tenant = b')).toBe('');
    expect(await complete('cmd ReleaseWeight --set by = 1 --dry')).toBe('--dry-run');
  });
});

it('imports declared commands from rows and lines', async () => {
  await place('rows');
  const rows = file('rows.csv', 'Tenant,By,Note\nrows,2,TRUE\nrows,3,\n');
  await succeed('import --command ReleaseWeight', rows);
  const line = { command: 'ReleaseWeight', data: { tenant: 'rows', by: '4' } };
  await succeed('import', file('lines.ndjson', line));
  expect(await read('rows')).toMatchObject({ weight: 10 });
});

it('shows the commands of a kind', async () => {
  const shown = await succeed('kind show placement');
  expect(shown).toContain('commands:\n  MoveTenant:\n    about: Moves');
  expect(await succeed('kind apply -f', file('shown.yaml', shown))).toContain('unchanged');
});

describe('a change', () => {
  const ticket = '\u202e\n) (cause: set';
  const event = 'TenantMoved (to=b ticket="\\u202e\\n) (cause: set")';

  it('has its event, input and cause in a watch', async () => {
    const { position } = await place('seen');
    const meta = { correlationId: 'order-1' };
    await cluster.client.command('MoveTenant', { tenant: 'seen', to: 'b', ticket }, { meta });
    const { url, prefix } = cluster.broker;
    const watch = startMetactl(url, ['watch', '--from', position], {
      ...env(),
      METAD_SUBJECT_PREFIX: prefix,
    });
    await eventually('the watch prints the move', () => watch.text.out.includes('/b v'));
    watch.signal('SIGINT');
    const { out } = await watch.ended;
    expect(out).toContain(`  ${event}  placement `);
    expect(out).toContain('  CellChanged (cause: remainder)  cell ');
  });
});
