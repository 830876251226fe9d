import { expect, it } from '@jest/globals';
import { buildTypeScriptKind } from './build-kind.js';
import { parseTransientFields } from './transient-fields.js';

const checks = { c: { rule: 'true' } };
const fields = { sizes: { type: 'list', of: { type: 'integer', checks } } };
const build = (options) => () =>
  buildTypeScriptKind({ kind: 'disk', about: 'A disk', key: ['name'], ...options }, []);

it.each([{ checks }, { fields }])('rejects checks in a TypeScript kind', (options) => {
  expect(build(options)).toThrow('checks is possible only in a kind that is applied');
});

it('rejects a secret field in a TypeScript kind, a custom command and a projection', () => {
  const secret = { password: { type: 'text', secret: true } };
  const rules = { commands: { UnlockDisk: secret }, decide: () => null };
  expect(build({ fields: secret })).toThrow(
    'fields.password.secret is possible only in a kind that is applied with metactl kind apply',
  );
  expect(build({ rules })).toThrow('password.secret is allowed only for a top-level field');
  expect(() => parseTransientFields(secret, 'columns')).toThrow('secret is allowed only for');
});

it('rejects checks in a custom command and in the columns of a projection', () => {
  const rules = { commands: { GrowDisk: fields }, decide: () => null };
  expect(build({ rules })).toThrow('sizes.of.checks has no effect here');
  expect(() => parseTransientFields(fields, 'columns')).toThrow('checks has no effect here');
});
