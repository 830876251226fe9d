import { describe, expect, it } from '@jest/globals';
import type { FieldError, MetadError } from '@metad/contract';
import { compileKinds } from '../../typescript/index.js';
import { filterableFields } from '../../index.js';
import { validateCommand } from '../index.js';
import { parseNewKindDeclaration } from './parse-kind.js';

const cpu = { type: 'integer', min: 0 } as const;
const free = { type: 'integer', remainderOf: 'cpu' } as const;
const consuming = { ...cpu, consumes: 'free' };
const lowerCase = { type: 'id', pattern: '^[a-z]+$' } as const;
const machine = { kind: 'machine', about: 'Machines', key: ['machine'], fields: { cpu, free } };
const parent = { kind: 'machine', by: ['machine'], required: true };
const lifecycle = { reconciled: true, finalizers: ['cloud'] };

const parse = (more: object) =>
  parseNewKindDeclaration(
    { kind: 'job', about: 'Jobs', key: ['machine', 'name'], parent, ...more },
    [parseNewKindDeclaration(machine, [])],
  );

function errorPaths(run: () => unknown): string[] {
  try {
    run();
    return [];
  } catch (error) {
    return ((error as MetadError).details['faults'] as FieldError[]).map(({ field }) => field);
  }
}

describe('a declaration with managed fields', () => {
  it.each<[string, object]>([
    ...Object.entries({
      min: 0,
      max: 1,
      default: 0,
      immutable: true,
      optional: true,
      consumes: 'free',
      managed: true,
    }).map(([option, value]): [string, object] => [
      `fields.free.${option}`,
      { fields: { cpu, free: { ...free, [option]: value } } },
    ]),
    ['fields.free.remainderOf', { fields: { free } }],
    ['fields.free.remainderOf', { fields: { free, cpu: { type: 'number' } } }],
    ['fields.free.remainderOf', { fields: { cpu, free: { ...free, type: 'number' } } }],
    ['fields.free.remainderOf', { fields: { cpu, free }, key: ['machine', 'cpu'] }],
    ['fields.cpu.remainderOf', { fields: { cpu: free } }],
    ['fields.name.remainderOf', { fields: { cpu, name: free } }],
    ['fields.status.remainderOf', { fields: { cpu, status: free }, reconciled: true }],
    [
      'fields.o.fields.free.remainderOf',
      { fields: { o: { type: 'object', fields: { cpu, free } } } },
    ],
    ['ttl', { fields: { cpu, free }, ttl: 'optional' }],
    ['unique.0', { fields: { cpu, free }, unique: [['cpu', 'free']] }],
    ['fields.l.of.consumes', { fields: { l: { type: 'list', of: consuming } } }],
    ['fields.name.consumes', { fields: { name: consuming } }],
    ['fields.cpu.consumes', { fields: { cpu: { type: 'integer', consumes: 'free' } } }],
    ['fields.cpu.min', { fields: { cpu: { ...consuming, min: -1 } } }],
    ['fields.cpu.consumes', { fields: { cpu: { ...cpu, consumes: 'cpu' } } }],
    ['fields.cpu.consumes', { fields: { cpu: consuming }, parent: undefined }],
    ['fields.cpu.consumes', { fields: { cpu: consuming }, parent: { ...parent, required: false } }],
    ['finalizers', { finalizers: ['cloud'] }],
    ['finalizers', { ...lifecycle, finalizers: [] }],
    ['finalizers.1', { ...lifecycle, finalizers: ['dns', 'dns'] }],
    ['ttl', { ...lifecycle, ttl: 'optional' }],
    ['unique.0', { ...lifecycle, unique: [['generation']] }],
    ['fields.generation', { ...lifecycle, fields: { generation: cpu } }],
    ['fields.generations', { ...lifecycle, fields: { generations: { type: 'list' } } }],
    ['fields.deleting_at', { ...lifecycle, fields: { deleting_at: cpu } }],
    [
      'fields.deleting.fields.at',
      {
        ...lifecycle,
        fields: { deleting: { type: 'object', fields: { at: cpu } } },
        indexes: ['deleting.at'],
      },
    ],
    ['key.1', { ...lifecycle, key: ['machine', 'finalizer'] }],
    ['fields.other.pattern', { fields: { other: lowerCase } }],
    [
      'fields.o.fields.name.pattern',
      { fields: { o: { type: 'object', fields: { name: lowerCase } } } },
    ],
    ['fields.name.pattern', { fields: { name: { type: 'id', pattern: '(' } } }],
    ['fields.name.default', { fields: { name: { ...lowerCase, default: 'a' } } }],
    ['fields.name.type', { fields: { name: { type: 'id' } } }],
  ])('is rejected at %s with %j', (path, more) => {
    expect(errorPaths(() => parse(more))).toEqual([path]);
  });

  it('can index them, and can pass capacity on to its own children', () => {
    const indexes = ['free', 'deletingAt', 'finalizers', ['generation', 'observedGeneration']];
    const kind = parse({ ...lifecycle, fields: { cpu: consuming, free }, indexes });
    expect(filterableFields(kind)).toEqual(['machine', ...indexes.flat()]);
  });

  it('reserves their names only with the option', () => {
    const fields = { generation: cpu, finalizers: cpu };
    expect(parse({ fields }).fields).toEqual(fields);
  });

  it.each<[string, object]>([
    ['remainderOf', free],
    ['consumes', consuming],
    ['pattern', lowerCase],
  ])('takes no %s in a custom command or a custom projection', (option, a) => {
    const rules = { version: 1, commands: { Resize: { cpu, a } }, decide: () => null };
    expect(errorPaths(() => compileKinds([{ ...machine, rules } as never]))).toEqual([
      `fields.a.${option}`,
    ]);
    const load = {
      name: 'load',
      about: 'Load',
      version: 1,
      of: ['machine'],
      columns: { cpu, a },
      from: () => [],
    };
    expect(errorPaths(() => compileKinds([machine], true, undefined, [load as never]))).toEqual([
      `projections.load.columns.a.${option}`,
    ]);
  });
});

describe('a pattern on a key field', () => {
  it('leaves the field an id', () => {
    const { numbered, keyPatterns, fields } = parse({ fields: { machine: lowerCase, name: cpu } });
    expect([numbered, keyPatterns, fields]).toEqual([{ name: cpu }, { machine: lowerCase }, {}]);
  });

  it('rejects a command with another key', () => {
    const { registry } = compileKinds([{ ...machine, fields: { machine: lowerCase } }]);
    const put = (name: string) => () =>
      validateCommand(registry, 'prod', 'PutMachine', { data: { machine: name } }, () => 1);
    expect(put('a')).not.toThrow();
    expect(put('A')).toThrow('must match the pattern ^[a-z]+$');
  });
});
