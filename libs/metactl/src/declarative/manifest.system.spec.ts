import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from '@jest/globals';
import { parseNewKindDeclaration } from '@metad/kinds/rules';
import { convertSchemas } from '../kinds/from-crd/convert.js';
import { jsonSchemaSource } from '../kinds/from-crd/sources.js';
import { describeDocumentError, resolveDesiredRecord } from './desired-record.js';
import { readDocuments } from './documents.js';
import { fitManifestToKind } from './manifest-fields.js';
import { ManifestKinds } from './manifest-kinds.js';
import { predictChange } from './predict-change.js';

const folder = mkdtempSync(join(tmpdir(), 'metad-manifest-'));
afterAll(() => rmSync(folder, { recursive: true }));

function read(...documents: string[]) {
  writeFileSync(join(folder, 'in.yaml'), documents.join('\n---\n'));
  return readDocuments([folder]);
}
const manifest = (rest, kind = 'Pond', group = 'example.org') =>
  `apiVersion: ${group}/v1\nkind: ${kind}\nmetadata:\n  name: a\n${rest}`;

const integer = { type: 'integer' };
const object = (properties) => ({ type: 'object', properties });
const hosts = { type: 'object', additionalProperties: object({ 'max-age': integer }) };
const schema = object({
  spec: object({ 'by-host': hosts, 'a-b': integer, aB: integer }),
  generation: integer,
  slot: integer,
});
function kindOf(options = {}) {
  const source = { ...jsonSchemaSource(schema, 'pond'), isCrd: true };
  const { declaration } = convertSchemas([source], { reconciled: true, ...options })[0]!;
  return parseNewKindDeclaration(declaration, []);
}

function check(text: string, kind = kindOf()) {
  let document = read(text).records[0]!;
  const messages: string[] = [];
  try {
    document = fitManifestToKind(document, kind, (_path, warning) => messages.push(warning));
    predictChange(resolveDesiredRecord(document, kind, 'prod'), null);
  } catch (error) {
    messages.push(...describeDocumentError(error, document));
  }
  return { data: document.data, message: messages.join('\n') };
}

describe('a manifest', () => {
  it.each([
    ['generation: 3', { generation2: 3 }],
    ['labels: { a: b }', { labels: { a: 'b' } }],
    ['spec: { aB: 1, aB2: 2, by-host: }', { spec: { aB: 1, aB2: 2 } }],
    ['  annotations: { kubectl.kubernetes.io/last-applied-configuration: x }', {}],
  ])('with %j has the data %j', (rest, data) => {
    expect(check(manifest(rest))).toEqual({ data: { name: 'a', ...data }, message: '' });
  });

  it.each([
    ['spec:\n  by-host:\n    a.org:\n      max-age: x', ':8:7  spec.by-host["a.org"].max-age  '],
    ['  annotations:\n    a.org/b: 1', ':6:5  metadata.annotations["a.org/b"]  '],
    ['spec:\n  a-b: 1', ':6:3  spec.a-b  may be the field aB or aB2'],
    ['spec:\n  byHost: {}\n  by-host: {}', ':7:3  spec.by-host  sets the field byHost a second'],
    ['spec:\n  typo:', ':6:3  spec.typo  '],
    ['observedGeneration: 1', ':5:1  observedGeneration  is maintained by metad'],
  ])('with %j is rejected at %s', (rest, error) => {
    expect(check(manifest(rest)).message).toContain(error);
  });

  it('cannot contradict its metadata or lack a version', () => {
    expect(() => read(manifest('name: b'))).toThrow(':5:1  name  differs from metadata.name');
    expect(() => read(manifest('').replace('/v1', ''))).toThrow('a group and a version');
  });

  it('causes a warning if its kind cannot store the name', () => {
    expect(check(manifest('slot: 1'), kindOf({ key: ['slot'] }))).toEqual({
      data: { slot: 1 },
      message: 'metadata.name is ignored, because the key is slot',
    });
  });

  it('may stand beside its CRD and a Kustomization, and may have items', () => {
    const { records, warnings } = read(
      manifest('', 'CustomResourceDefinition', 'apiextensions.k8s.io'),
      'apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization',
      manifest('items: []', 'AllowList'),
    );
    expect(records.map(({ data }) => data)).toEqual([{ name: 'a', items: [] }]);
    expect(warnings.join()).toMatch(/CRD is skipped.*Kustomization is skipped/);
  });

  it('never shares its kind with another type in the input', async () => {
    const { records } = read(
      manifest(''),
      manifest('', 'Lake'),
      manifest('', 'Sea'),
      manifest('', 'Pond', 'other.org'),
    );
    const lookUp = (kind) =>
      Promise.resolve(['pond', 'given'].includes(kind) ? kindOf({ kind }) : null);
    const kinds = new ManifestKinds(records, lookUp, 'given');
    expect((await kinds.find(records[0]!)).kind).toBe('pond');
    expect((await kinds.find(records[1]!)).kind).toBe('given');
    await expect(kinds.find(records[2]!)).rejects.toThrow('cannot both be the kind given');
    await expect(kinds.find(records[3]!)).rejects.toThrow('cannot both be the kind pond');
  });
});
