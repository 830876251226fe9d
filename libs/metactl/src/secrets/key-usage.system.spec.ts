import { describe, expect, it } from '@jest/globals';
import { NotPermitted } from '@metad/terminal/errors.js';
import { checkFieldKeys, findMissingKeys } from '@metad/diagnosis/health/field-key-problems.js';
import { countValues } from './key-usage.js';

const [older, newer] = ['aaaaaaaa', 'bbbbbbbb'];
const members = [
  { node: 'n1', keys: [older, newer] },
  { node: 'n2', keys: [newer], fileError: 'line 2 is not a key' },
  { node: 'n3', keys: [older] },
  { node: 'n4', keys: null },
];

describe('metactl secret status', () => {
  it('counts each value once, although a scan begins again', async () => {
    const secret = { type: 'text', secret: true };
    const kind = { fields: { email: secret, phone: secret, copy: { type: 'text' } } };
    const [a, b] = [older, newer].map((id) => `sealed:${id}:${'x'.repeat(22)}`);
    const records = [{ data: { email: a, phone: b, copy: a } }, { data: { phone: b } }];
    const cluster = {
      kinds: async () => [kind, kind],
      scan: () => [records[0], 'restart', ...records],
    };
    expect(Object.fromEntries(await countValues(cluster, () => undefined))).toEqual({
      [older]: 2,
      [newer]: 4,
    });
  });

  it('needs an older key only while it seals a value', () => {
    const status = { active: newer, members };
    const lacksActive = `n3 lacks the active field key ${newer}`;
    expect(findMissingKeys(status, new Map([[newer, 5]]))).toEqual([lacksActive]);
    expect(findMissingKeys(status, new Map([[older, 1]]))).toEqual([
      `n2 lacks the field key ${older}, which seals 1 value`,
      lacksActive,
    ]);
  });
});

describe('metactl check health', () => {
  const check = (reply) => checkFieldKeys({ admin: reply }, 'n1');
  const PASSED = { faults: [], warnings: [] };

  it('fails for a missing active key, and warns of an unusable key file', async () => {
    expect(await check(async () => ({ active: newer, members }))).toEqual({
      faults: [`n3 lacks the active field key ${newer}`],
      warnings: ['on n2, line 2 is not a key'],
    });
  });

  it('fails for the missing key of a current value', async () => {
    const admin = async () => ({ active: newer, members: members.slice(0, 2) });
    expect((await checkFieldKeys({ admin }, 'n1', [older])).faults).toEqual([
      `the field key ${older} is missing on n2, although it seals current values`,
    ]);
  });

  it('passes without an active key', async () => {
    expect(await check(async () => ({ active: null, members }))).toEqual(PASSED);
  });

  it('only warns if the user may not ask for the keys', async () => {
    expect(await check(() => Promise.reject(new NotPermitted('denied')))).toEqual({
      faults: [],
      warnings: ['the field keys were not checked: denied'],
    });
  });
});
