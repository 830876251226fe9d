import { execFileSync } from 'node:child_process';
import { describe, expect, it } from '@jest/globals';
import { formatMetactlCommand } from '@metad/kinds';
import { parseKeyValueArguments, parseCommandPreconditions } from './assignments.js';

describe('assignments', () => {
  it('parse strings, JSON and nested fields', () => {
    const texts = ['a=1', 'b:=1', 'c.d=x', 'c.e:=[true]', 'url=http://h?q=1', 'empty='];
    expect(parseKeyValueArguments('--set', texts)).toEqual({
      a: '1',
      b: 1,
      c: { d: 'x', e: [true] },
      url: 'http://h?q=1',
      empty: '',
    });
  });

  it.each([
    ['node', /expected key=value/],
    ['=x', /expected key=value/],
    ['a:=x', /must be JSON/],
    ['a:=9223372036854775807', /stored exactly/],
    ['a:=0.12345678901234567890123', /stored exactly/],
    ['a:=1e999', /stored exactly/],
    ['__proto__.polluted=1', /field name is not allowed/],
    ['a.constructor=1', /field name is not allowed/],
  ])('reject %s', (text, words) => {
    expect(() => parseKeyValueArguments('--set', [text])).toThrow(words);
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined();
  });

  it('reject a field that is both a value and an object', () => {
    expect(() => parseKeyValueArguments('--set', ['a=1', 'a.b=2'])).toThrow(
      /a already has a value/,
    );
  });
});

describe('expectations', () => {
  it.each([
    [['version=7'], { version: 7 }],
    [['absent'], { absent: true }],
    [['exists=true', 'node=n'], { exists: true, node: 'n' }],
  ])('%j', (texts, expected) => {
    expect(parseCommandPreconditions(texts)).toEqual(expected);
  });

  it('require the version to be a number', () => {
    expect(() => parseCommandPreconditions(['version=new'])).toThrow(/must be a whole number/);
  });
});

describe('the metactl command that the dashboard shows', () => {
  it('parses to the same request in a shell', () => {
    const data = {
      tenantId: "it's",
      node: 'a "b" $HOME `c` \\ *',
      size: 8,
      isOn: true,
      type: null,
      labels: { zone: 'eu 1', tier: null },
      tags: { 'app.kubernetes.io/name': 'web', constructor: 'x' },
      list: ['a', 'b'],
      empty: {},
    };
    const line = formatMetactlCommand({
      command: 'PutThing',
      namespace: 'prod',
      data,
      expect: { version: 7, owner: 'me' },
    });
    const script = `set -- ${line}; printf '%s\\0' "$@"`;
    const words = execFileSync('sh', ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1);
    const at = words.indexOf('--expect');
    expect(words.slice(0, 6)).toEqual(['metactl', 'cmd', 'PutThing', '-n', 'prod', '--set']);
    expect(parseKeyValueArguments('--set', words.slice(6, at))).toEqual(data);
    expect(parseCommandPreconditions(words.slice(at + 1))).toEqual({ version: 7, owner: 'me' });
  });

  it('can require that a record is absent', () => {
    const said = { command: 'EvictTenant', namespace: 'prod', data: { tenantId: 'a' } };
    const line = 'metactl cmd EvictTenant -n prod --set tenantId=a --expect absent';
    expect(formatMetactlCommand({ ...said, expect: { absent: true } })).toBe(line);
  });
});

describe('comparisons in --expect', () => {
  const kind = {
    kind: 'host',
    fields: { cpu: { type: 'integer' }, at: { type: 'time' }, zone: { type: 'text' } },
  } as never;

  it.each([kind, null])('reads numbers and times, with or without the declaration', (known) => {
    const at = '2027-01-01T00:00:00.000Z';
    expect(parseCommandPreconditions(['cpu>=5', 'cpu!=7', `at<${at}`, 'zone=a>b'], known)).toEqual({
      cpu: { gte: 5, ne: 7 },
      at: { lt: at },
      zone: 'a>b',
    });
  });

  it.each([
    ['zone>a', 'host has no number or time field zone'],
    ['version>3', 'no number or time field version'],
    ['cpu>many', 'is not a number'],
    ['cpu>1 cpu=2', 'another condition already tests cpu'],
    ['cpu>1 cpu>2', 'another condition already tests cpu'],
  ])('rejects %s', (line, message) => {
    expect(() => parseCommandPreconditions(line.split(' '), kind)).toThrow(message);
  });
});
