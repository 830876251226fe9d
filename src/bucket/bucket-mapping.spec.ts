import { describe, expect, it } from '@jest/globals';
import { BucketMapping, hashStoredValue, hashValue } from './bucket-mapping.js';

const kind = {
  kind: 'site',
  key: ['org', 'name'],
  fields: {
    note: { type: 'text' },
    disk: { type: 'object', fields: { size: { type: 'integer' } } },
  },
};
const keyOf = (id: string, key?: string) => new BucketMapping({ key }, kind).keyOf(id);

describe('the key of a record', () => {
  it('has the key fields, in which every other byte is escaped', () => {
    expect(keyOf('acme/db.1')).toBe('acme.db=2E1');
    expect(keyOf('a_b-C/=*> 😀')).toBe('a_b-C.=3D=2A=3E=20=F0=9F=98=80');
    expect(keyOf('acme/db', 'sites/v-{name}.{org}')).toBe('sites/v-db.acme');
  });

  it.each(['{org}', '{org}.{org}', '{org}.{name}.{note}', '{org}.{nam}'])(
    'cannot follow %s, which does not name each key field once',
    (template) => expect(() => keyOf('a/b', template)).toThrow('must name each key field'),
  );

  it.each([
    '{org}{name}',
    '{org}-{name}',
    '.{org}.{name}',
    '{org}..{name}',
    '{org}.*.{name}',
    '{org.{name}',
  ])('cannot follow %s, which is ambiguous or not a key', (template) =>
    expect(() => keyOf('a/b', template)).toThrow('must consist of parts'),
  );
});

describe('the value of a record', () => {
  const data = { org: 'a', name: 'b', disk: { size: 3 } };
  const record = { id: 'a/b', version: 2, ownedUntil: 'soon', expiresAt: 'later', data };

  it('lacks the ends of leases', () => {
    const value = new BucketMapping({}, kind).valueOf(record);
    expect(JSON.parse(value)).toEqual({ id: 'a/b', version: 2, data });
  });

  it('has only the selected fields that the record has', () => {
    const fields = ['version', 'org', 'disk.size', 'note'];
    const value = new BucketMapping({ fields }, kind).valueOf(record);
    expect(value).toBe('{"disk.size":3,"org":"a","version":2}');
  });

  it('has the hash of equal JSON in any order and spacing, and of nothing else', () => {
    const hash = hashValue('{"a":1,"b":[2]}');
    expect(hashStoredValue('{ "b": [2.0], "a": 1 }')).toBe(hash);
    for (const other of ['{"a":1,"b":[3]}', '{"a":1,', '', null])
      expect(hashStoredValue(other)).not.toBe(hash);
  });
});
