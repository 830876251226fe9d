import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { addLineToImportInputHash, emptyImportCounts } from '@metad/metactl/import/import-state.js';
import { deriveCommandId } from '@metad/metactl/sending/command-id.js';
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
  state:
    type: enum
    values: [active, held]
    initial: [active]
    default: active
    commandsOnly: true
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
  HoldTenant: { set: { state: held }, event: TenantHeld }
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

  it('names the events of steps, unless a standard step writes the same record', async () => {
    const step = (by) => ({ command: 'ReleaseWeight', data: { tenant: 'acme', by } });
    const batch = (...commands) => succeed('cmd Batch -f', file('batch.json', { commands }));
    expect(await batch(step('1'), step(1))).toMatch(/^applied: 2 WeightReleased acme/);
    const patch = { command: 'PatchPlacement', data: { tenant: 'acme', note: 'n' } };
    expect(await batch(step(0), patch)).toMatch(/^applied: 2 PlacementChanged acme/);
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

describe('an import of declared commands', () => {
  const credit = (name, rows, flags = '') =>
    metactl(
      `import --command ReleaseWeight${flags}`,
      file(name, `tenant,by\n${rows.join('\n')}\n`),
    );
  const weightOf = async (tenant) => (await read(tenant)).weight - 1;
  const refusal = (pattern) => ({ code: 1, err: expect.stringMatching(pattern) });

  it('applies no row twice after a rejected row was deleted, and takes that row alone', async () => {
    await place('sum-1');
    const [ten, late, twenty] = ['sum-1,10', 'sum-2,5', 'sum-1,20'];
    expect(await credit('credits.csv', [late, ten, twenty])).toMatchObject({ code: 4 });
    for (const flags of ['', ' --restart']) {
      expect(await credit('credits.csv', [ten, twenty], flags)).toMatchObject(
        refusal(/could be applied twice[^]*in a new file/),
      );
    }
    await place('sum-2');
    expect(await credit('corrected.csv', [late])).toMatchObject({ code: 0 });
    expect([await weightOf('sum-1'), await weightOf('sum-2')]).toEqual([30, 5]);
  });

  it("applies a row that equals another file's row, but asks about an equal file", async () => {
    await place('daily');
    const rows = ['daily,10', 'daily,2'];
    await credit('monday.csv', ['daily,10', 'daily,1']);
    expect(await credit('tuesday.csv', rows)).toMatchObject({ code: 0 });
    for (let attempt = 0; attempt < 2; attempt += 1)
      expect(await credit('copy.csv', rows)).toMatchObject(refusal(/cannot tell/));
    expect(await credit('copy.csv', rows, ' --set note=true --brief')).toMatchObject(
      refusal(/twice/),
    );
    expect(await credit('copy.csv', rows, ' --restart')).toMatchObject({ code: 0 });
    expect(await weightOf('daily')).toBe(23);
    expect(await credit('copy.csv', rows, ' --label wednesday')).toMatchObject({ code: 0 });
    expect(await weightOf('daily')).toBe(35);
  });

  it('tries the rows again if all were rejected', async () => {
    expect(await credit('early.csv', ['early,3'])).toMatchObject({ code: 4 });
    await place('early');
    for (let attempt = 0; attempt < 2; attempt += 1)
      expect(await credit('early.csv', ['early,3'])).toMatchObject({ code: 0 });
    expect(await weightOf('early')).toBe(3);
  });

  it('resumes an import of release 0.10 with its command ids', async () => {
    await place('old');
    const rows = ['old,1\r', '\r', ',\r', '"old","2"\r', 'old,4'];
    // That release had sent two rows, and had not yet saved any progress.
    for (const [number, text, by] of [
      [1, 'old,1', 1],
      [3, '"old","2"', 2],
    ]) {
      const commandId = deriveCommandId(`\n${number}\n${text}`);
      await cluster.client.command('ReleaseWeight', { tenant: 'old', by }, { commandId });
    }
    const digest = addLineToImportInputHash('', 'salt');
    const progress = { lines: 0, digest, commandDigest: digest, counts: emptyImportCounts() };
    const state = { version: 2, salt: 'salt', ...progress, finished: false, label: '' };
    file('old.csv.import-state.json', state);
    expect(await credit('old.csv', rows)).toMatchObject({ code: 0 });
    expect(await weightOf('old')).toBe(7);
  });
});

it('shows the commands of a kind', async () => {
  const shown = await succeed('kind show placement');
  expect(shown).toContain('commands:\n  MoveTenant:\n    about: Moves');
  expect(await succeed('kind apply -f', file('shown.yaml', shown))).toContain('unchanged');
});

describe('a change', () => {
  const ticket = '\u202e\n) (cause: set';
  const event = 'TenantMoved (ticket="\\u202e\\n) (cause: set" to=b)';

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

  it.each(['history', 'describe'])('has them in %s', async (subcommand) => {
    const run = (words) => succeed(`${subcommand} ${words}`);
    await eventually('the history has the move', async () =>
      (await run('placement seen')).includes(`  ${event}  version `),
    );
    expect(await run('cell b')).toContain('  CellChanged (cause: remainder)  version ');
    const printed = JSON.parse(await run('placement seen -o json'));
    expect(printed.changes?.items[0] ?? printed.at(-1)).toMatchObject({
      type: 'PlacementChanged',
      intent: { command: 'MoveTenant', event: 'TenantMoved', input: { to: 'b', ticket } },
      correlationId: 'order-1',
    });
  });
});

describe('a field with commandsOnly', () => {
  const manifest = (data, kinds = '') =>
    file('manifest.yaml', `${kinds}---\nkind: placement\nid: kept\ndata: ${data}\n`);

  beforeAll(async () => {
    await place('kept');
    await cluster.client.command('MoveTenant', { tenant: 'kept', to: 'b' });
    await cluster.client.command('HoldTenant', { tenant: 'kept' });
  });

  it('is kept by a document that omits it, also together with a changed declaration', async () => {
    expect(await succeed('apply -f', manifest('{ cell: b }'))).toContain('kept unchanged');
    expect(await succeed('diff -f', manifest('{}'))).toBe('');
    const changed = KINDS.replace('  note: {', '  owed: { type: text, optional: true }\n$&');
    const preview = await succeed('apply --dry-run -f', manifest('{ owed: x }', changed));
    expect(preview.match(/^ {2}[+-] .*/gm)).toContain('  + owed: x');
    expect(preview).not.toMatch(/^ {2}- (cell|movedAt|state)/m);
    await succeed('apply -f', manifest('{ note: n }'));
    expect(await read('kept')).toMatchObject({ cell: 'b', state: 'held', note: 'n' });
  });

  it.each(['apply', 'diff'])('cannot be changed by %s', async (subcommand) => {
    expect(await metactl(`${subcommand} -f`, manifest('\n  cell: a'))).toMatchObject({
      code: 4,
      err: expect.stringMatching(/manifest.yaml:5:3 .*cell cannot be changed .*send MoveTenant/),
    });
  });

  it('is exported and imported, and an old export does not revert a command', async () => {
    const path = file('export.ndjson', await succeed('export --consistency linearizable'));
    const copy = await metactl('import --bypass --into copy', path);
    expect(copy).toMatchObject({
      code: 0,
      err: expect.stringContaining('initial values of state'),
    });
    const copied = JSON.parse(await succeed('get placement kept -n copy -o json')).item.data;
    expect(copied).toEqual(await read('kept'));
    await cluster.client.command('MoveTenant', { tenant: 'kept', to: 'a' });
    const again = await metactl('import --label again -o json', path);
    expect(JSON.parse(again.out)).toMatchObject({ applied: 0, rejected: 1 });
    expect(again.err).toContain('send MoveTenant');
  });

  it('is kept by an imported line that omits it and bypasses a rule', async () => {
    const kind = `kind: booking
about: A booking
key: [booking]
references: [{ kind: cell, by: [cell], whenSet: { isA: { rule: "target.cell == 'a'" } } }]
fields:
  cell: { type: id }
  payer: { type: id, commandsOnly: true }
  paid: { type: integer, default: 0, commandsOnly: true }
  state: { type: enum, values: [new, done], initial: [new], moves: { new: [done] } }
checks: { named: { rule: "self.state != 'new' || self.cell != 'z'" } }
commands:
  PayBooking: { input: { by: { type: id } }, set: { payer: input.by, paid: self.paid + 1 }, event: BookingPaid }
`;
    await succeed('apply -f', file('booking.yaml', kind));
    await cluster.client.command('PutBooking', {
      booking: 'x',
      cell: 'a',
      payer: 'ann',
      state: 'new',
    });
    await cluster.client.command('PayBooking', { booking: 'x', by: 'bob' });
    const importLine = (data) => {
      const line = { kind: 'booking', id: 'x', data: { booking: 'x', state: 'done', ...data } };
      return metactl(
        'import --bypass',
        file(`booking-${data.payer}.ndjson`, `${JSON.stringify(line)}\n`),
      );
    };
    expect((await importLine({ cell: 'b', payer: 'ann' })).err).toContain('send PayBooking');
    expect(await importLine({ cell: 'b' })).toMatchObject({
      code: 0,
      err: expect.stringContaining('bypasses'),
    });
    const { item } = JSON.parse(await succeed('get booking x -o json'));
    expect(item.data).toEqual({ booking: 'x', cell: 'b', state: 'done', payer: 'bob', paid: 1 });
  });

  it('is reverted by undo', async () => {
    await place('undone');
    await succeed('cmd MoveTenant --actor mover --set tenant=undone to=b');
    await succeed(`undo --actor mover --since 10m --apply --yes`);
    expect(await read('undone')).toEqual({
      tenant: 'undone',
      cell: 'a',
      weight: 1,
      state: 'active',
    });
    await eventually('the history has the undo', async () =>
      (await succeed('history placement undone')).includes('PlacementChanged (cause: set)'),
    );
  });
});

it.each(['kind diff', 'kind apply --dry-run', 'apply'])(
  'refuses in %s to lose an event without the flag, and warns of loosened rules',
  async (subcommand) => {
    const changed = KINDS.replace(/ {2}DropTenant.*\n/, '')
      .replace(/ {4}require:\n.*\n/, '')
      .replace('id, commandsOnly: true', 'id')
      .replace('ticket:', 'reason:');
    const path = file('changed.yaml', changed);
    expect(await metactl(`${subcommand} -f`, path)).toMatchObject({
      code: 4,
      err: expect.stringContaining(
        '"DropTenant: { retired: true, effect: delete, event: TenantDropped }"',
      ),
    });
    const { out, err } = await metactl(`${subcommand} --drop-event TenantDropped -f`, path);
    expect(out).toContain('DropTenant');
    expect(err.trim().split('\n')).toEqual([
      expect.stringContaining('loosens fields.cell.commandsOnly'),
      expect.stringContaining('loosens commands.MoveTenant.require.elsewhere'),
    ]);
  },
);
