import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, jest } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { z } from 'zod';
import { generateJsonSchema } from './json-schema.js';
import { Printer } from '../output/printer.js';
import { generateKindTypes } from './types.js';

const pool = parseKindDeclaration(
  {
    kind: 'gpu-pool',
    about: 'Pools',
    key: ['region', 'pool'],
    owner: true,
    ttl: 'optional',
    fields: {
      size: { type: 'integer', min: 0, max: 4_096 },
      state: { type: 'enum', values: ['building', 'ready'] },
      since: { type: 'time', optional: true },
      slots: { type: 'list', of: 'integer', max: 4 },
      spec: { type: 'json', optional: true },
      labels: { type: 'labels' },
    },
    indexes: ['size', 'labels'],
  },
  [],
);
const key = { region: 'eu-1', pool: 'a100' };
const whole = { ...key, size: 8, state: 'ready', slots: [1, 2], labels: { zone: 'b' } };

describe('the JSON Schema of applied kinds', () => {
  const { $defs: definitions } = generateJsonSchema([pool]) as { $defs: Record<string, object> };
  const takes = (name: string, data: object): boolean =>
    z.fromJSONSchema({ ...definitions[name] }).safeParse(data).success;

  it('defines records, commands and queries', () => {
    expect(Object.keys(definitions)).toEqual([
      'GpuPool',
      'PutGpuPool',
      'PatchGpuPool',
      'DeleteGpuPool',
      'ClaimGpuPool',
      'TransferGpuPool',
      'ReleaseGpuPool',
      'GetGpuPool',
      'ListGpuPools',
    ]);
  });

  it.each<[string, object, boolean]>([
    ['GpuPool', whole, true],
    ['PutGpuPool', { ...whole, spec: { any: ['thing'] }, ttlMs: 1_000 }, true],
    ['PutGpuPool', { ...whole, size: 5_000 }, false],
    ['PutGpuPool', { ...whole, state: 'gone' }, false],
    ['PutGpuPool', { ...whole, colour: 'red' }, false],
    ['PutGpuPool', key, false],
    ['PatchGpuPool', { ...key, labels: { zone: null } }, true],
    ['ClaimGpuPool', { ...key, owner: 'me' }, true],
    ['ListGpuPools', { size: 8, label: 'zone=b' }, true],
    ['ListGpuPools', { spec: 8 }, false],
  ])('validates %s as the server does', (name, data, isRight) => {
    expect(takes(name, data)).toBe(isRight);
  });
});

const host = {
  kind: 'host',
  about: 'Hosts',
  key: ['name'],
  reconciled: true,
  finalizers: ['cloud'],
  fields: {
    name: { type: 'id', pattern: '^h' },
    cpu: { type: 'integer', min: 0 },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
  },
};

describe('the JSON Schema of a kind with managed fields', () => {
  const { $defs: definitions } = generateJsonSchema([parseKindDeclaration(host, [])]);

  it.each([
    ['PutHost', { cpu: 1 }, true],
    ['PutHost', { cpu: 1, freeCpu: 1, generation: 3 }, true],
    ['PutHost', { cpu: 1, name: 'x' }, false],
    ['PutHost', { cpu: 1, name: 'h/1' }, false],
    ['PatchHost', { observedGeneration: 3 }, true],
    ['PatchHost', { freeCpu: 1 }, false],
    ['FinalizeHost', { finalizer: 'cloud' }, true],
    ['FinalizeHost', { finalizer: 'clod' }, false],
  ])('validates %s with %j', (name, data, isValid) => {
    expect(z.fromJSONSchema(definitions[name]).safeParse({ name: 'h1', ...data }).success).toBe(
      isValid,
    );
  });
});

it('describes a secret field as a sealed text in the JSON Schema of a record', () => {
  const fields = { pin: { type: 'text', secret: true, pattern: '^[0-9]+$' } };
  const card = parseKindDeclaration({ kind: 'card', about: 'Cards', key: ['name'], fields }, []);
  const { Card } = generateJsonSchema([card]).$defs;
  const takes = (pin) => z.fromJSONSchema(Card).safeParse({ name: 'a', pin }).success;
  expect([takes(`sealed:0123abcd:${'x'.repeat(22)}`), takes('1234')]).toEqual([true, false]);
  expect(Card.properties.pin.description).toContain('reads give a sealed text');
});

describe('kind types -f', () => {
  const parent = JSON.stringify(host);
  const child = 'kind: disk\nabout: Disks\nkey: [name, disk]\nparent: { kind: host, by: [name] }\n';
  const record = 'kind: host\ndata: { name: h1, cpu: 1 }\n';

  async function generate(texts, ...names) {
    const folder = mkdtempSync(join(tmpdir(), 'metad-types-'));
    const printed = jest.spyOn(Printer.prototype, 'text').mockImplementation(() => {});
    try {
      texts.forEach((text, at) => writeFileSync(join(folder, `${at}.yaml`), text));
      await generateKindTypes.run(names, { file: [folder] });
      return printed.mock.calls.join('');
    } finally {
      printed.mockRestore();
      rmSync(folder, { recursive: true });
    }
  }

  it('reads parents first, and skips records', async () => {
    const code = await generate([child, record, parent]);
    expect(code).toContain('kinds = [HostKind, DiskKind]');
    expect(code).toContain('"FinalizeHost": "finalize"');
  });

  it('keeps the option secret, and says at the field what reads give', async () => {
    const fields = 'fields: { plan: { type: text }, pin: { type: text, secret: true } }';
    const code = await generate([`kind: card\nabout: Cards\nkey: [name]\n${fields}\n`]);
    expect(code).toMatch(/Reads give a sealed text.*\n +"pin": {"type":"text","secret":true}/);
    expect(code.match(/sealed text/g)).toHaveLength(1);
  });

  it('generates only the named kinds', async () => {
    expect(await generate([child, parent], 'disk')).toContain('kinds = [DiskKind]');
    await expect(generate([parent], 'disk')).rejects.toThrow('do not declare disk, only host');
  });

  it.each([
    [[record], /no kind declaration was found/],
    [['kind: a\nkey: [b\n'], /0\.yaml:\d+:\d+ /],
    [[child], /0\.yaml:4:\d+ {2}parent\.kind {2}host is not declared in these files/],
    [[child.replace('host', 'disk')], /0\.yaml:4:.*its own ancestor/],
    [[parent, parent], /1\.yaml:1:.*host is also declared at .*0\.yaml:1/],
    [
      [child, parent.replace('Of":"cpu', 'Of":"gpu')],
      /invalid\n.*1\.yaml:1:.*freeCpu\.remainderOf.*$/,
    ],
  ])('locates the error in invalid input (%#)', async (texts, message) => {
    await expect(generate(texts)).rejects.toThrow(message);
  });
});

it('makes puts leave out a computed field', async () => {
  const fields = { host: { type: 'text' }, endpoint: { type: 'text', from: "self.host + ':1'" } };
  const folder = mkdtempSync(join(tmpdir(), 'metad-types-'));
  const printed = jest.spyOn(Printer.prototype, 'text').mockImplementation(() => {});
  const noted = jest.spyOn(Printer.prototype, 'note').mockImplementation(() => {});
  try {
    const kind = { kind: 'database', about: 'Databases', key: ['name'], fields };
    writeFileSync(join(folder, 'kind.json'), JSON.stringify(kind));
    await generateKindTypes.run([], { file: [folder] });
    expect(printed.mock.calls).toEqual([[expect.stringContaining('computedFields: ["endpoint"]')]]);
    expect(noted.mock.calls).toEqual([]);
  } finally {
    printed.mockRestore();
    noted.mockRestore();
    rmSync(folder, { recursive: true });
  }
});
