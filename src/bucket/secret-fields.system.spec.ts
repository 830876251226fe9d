import { describe, expect, it } from '@jest/globals';
import { createTemporaryKeyRing } from '@metad/kinds/rules';
import { findBucketFieldErrors } from '../consensus/kind-changes/bucket-dependencies.js';
import { requireValidTemplate } from './bucket-mapping.js';
import { FakeSites, SITE_KIND } from './testing/fake-sites.js';

const password = { type: 'text', secret: true, optional: true };
const kind = { ...SITE_KIND, fields: { ...SITE_KIND.fields, password } };
const key = createTemporaryKeyRing().sealingKey();
const seal = (value) =>
  key.seal({ namespace: 'prod', kind: 'site', field: 'password', id: 'o/a' }, value);

describe('a secret field', () => {
  it.each([[undefined], [['password']]])(
    'reaches a bucket with the fields %j as its sealed text',
    async (fields) => {
      const sites = new FakeSites();
      sites.addFields({ password });
      sites.write('o/a', { cell: 'x', password: seal('first') });
      const feed = await sites.feeds.open({ namespace: 'prod', kind: 'site', fields });
      const nextPassword = async () => {
        const value = (await feed.next()).values.get('o.a');
        if (value === undefined) return nextPassword();
        return (JSON.parse(value).data ?? JSON.parse(value)).password;
      };
      expect(await nextPassword()).toBe(seal('first'));
      sites.write('o/a', { cell: 'x', password: seal('second') });
      expect(await nextPassword()).toBe(seal('second'));
      feed.end();
    },
  );

  it('may be in the values of a bucket, but not in its keys', () => {
    expect(findBucketFieldErrors({ fields: ['password'] }, kind)).toEqual([]);
    expect(() => requireValidTemplate('{org}.{name}.{password}', kind)).toThrow(
      'names password, but a secret field cannot be part of a key',
    );
  });

  it.each(['hunter2', seal('hunter2'), { gt: 'h' }, null])(
    'cannot select the records of a bucket (%#)',
    (condition) => {
      expect(findBucketFieldErrors({ where: { cell: 'x', password: condition } }, kind)).toEqual([
        { field: 'where.password', reason: expect.stringContaining('is a secret field') },
      ]);
    },
  );
});
