import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, loosenedRules, parseKindDeclaration } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const sealed = (value) => `sealed:00000001:${value.repeat(22)}`;
const text = { type: 'text', optional: true };
const fields = { state: { type: 'text' }, password: { ...text, secret: true } };
const LOGIN = { kind: 'login', about: 'Logins', key: ['name'], fields };
const rule = "oldSelf.state != 'closed'";
const withCheck = (options) => ({ ...LOGIN, checks: { open: { rule, ...options } } });
const parse = (written) => parseKindDeclaration(written, []);

function partition(written, level = 8) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = level;
  log.kinds({ type: 'ApplyKind', written }, level);
  return log;
}

describe('a check with oldSelf', () => {
  const WRITES = {
    change: ['PatchLogin', { password: sealed('b') }],
    removal: ['PatchLogin', { password: null }],
    omission: ['PutLogin', {}],
    repetition: ['PutLogin', { password: sealed('a') }],
    resealing: [
      'PatchLogin',
      { password: sealed('b') },
      { commandId: '6d657461-6401-8000-8000-000000000000' },
    ],
  };
  const rejectionsOf = (written, state = 'closed', level = 8) =>
    Object.entries(WRITES).flatMap(([write, [command, data, envelope]]) => {
      const log = partition(written, level);
      log.send('PutLogin', { name: 'ann', state, password: sealed('a') });
      const { outcome } = log.send(command, { name: 'ann', state, ...data }, envelope);
      return outcome.accepted ? [] : [{ write, ...outcome.rejection }];
    });

  it('binds the changes of secrets as level 8 does', async () => {
    const found = rejectionsOf(withCheck({ bindsSecrets: true }));
    expect(found.map(({ write }) => write)).toEqual(['change', 'removal', 'omission']);
    expect(found).toEqual(await readGoldenJson('secret-checks', 8, () => found));
  });

  it('binds no such change at level 8 unless it opts in itself', () => {
    expect(rejectionsOf(withCheck({}))).toEqual([]);
    expect(rejectionsOf(withCheck({ bindsSecrets: false }))).toEqual([]);
    const moves = { rule: 'self.state != oldSelf.state' };
    const checks = { moves, open: { rule, bindsSecrets: true } };
    expect(rejectionsOf({ ...LOGIN, checks }, 'open')).toEqual([]);
  });

  it('binds them from level 11 unless it opts out', () => {
    const writesOf = (options, level) =>
      rejectionsOf(withCheck(options), 'closed', level).map(({ write }) => write);
    expect(writesOf({}, 10)).toEqual([]);
    expect(writesOf({}, 11)).toEqual(['change', 'removal', 'omission']);
    expect(writesOf({ bindsSecrets: false }, 11)).toEqual([]);
  });

  it('is reported if it stops binding', () => {
    const kinds = [{}, { bindsSecrets: true }, { bindsSecrets: false }].map(withCheck).map(parse);
    expect(loosenedRules(kinds[1], kinds[0])).toEqual([]);
    expect(loosenedRules(kinds[2], kinds[0])).toEqual([]);
    for (const binding of kinds.slice(0, 2))
      expect(loosenedRules(binding, kinds[2])).toMatchObject([
        { field: 'checks.open.bindsSecrets' },
      ]);
  });

  it('may have bindsSecrets only on a kind, and only from level 8', () => {
    expect(() => partition(withCheck({ bindsSecrets: false }), 7)).toThrow('feature level 8');
    const { checks } = withCheck({ rule: 'self == oldSelf', bindsSecrets: true });
    for (const written of [
      withCheck({ rule: "self.state != ''", bindsSecrets: true }),
      { ...LOGIN, fields: { state: { ...text, checks } } },
    ])
      expect(() => partition(written)).toThrow('bindsSecrets is allowed only');
  });
});

describe('the remembered replies', () => {
  async function dropClearField(level, kept = fields) {
    const log = partition({ ...LOGIN, fields: { ...kept, clear: text } }, level);
    const commandId = '00000000-0000-4000-8000-0000000000ff';
    const put = () =>
      log.send('PutLogin', { name: 'ann', state: 'open', clear: 'hunter2' }, { commandId });
    put();
    const written = { ...LOGIN, fields: kept, dropped: ['clear'] };
    log.kinds({ type: 'ApplyKind', written }, level);
    const [{ generation }] = log.machine.kinds.applied;
    log.kinds({ type: 'SettleKind', kind: 'login', generation, refused: null }, level);
    // A rejection returns the record just before its rewrite.
    log.send('PatchLogin', { name: 'ann' }, { expect: { version: 99 } });
    log.send('PatchLogin', { name: 'ann' });
    log.settleKinds();
    let snapshot = '';
    for await (const chunk of log.machine.capture().chunks())
      snapshot += Buffer.from(chunk).toString();
    return { hasValue: snapshot.includes('hunter2'), retry: JSON.parse(JSON.stringify(put())) };
  }

  it('lose the values of a dropped field as level 8 does', async () => {
    const found = await dropClearField(8);
    expect(found).toMatchObject({ hasValue: false, retry: { duplicate: true } });
    expect(found).toEqual(await readGoldenJson('dropped-replies', 8, () => found));
  });

  it('stay whole at level 7, and in a cluster without secret fields', async () => {
    expect(await dropClearField(7)).toMatchObject({ hasValue: true });
    expect(await dropClearField(8, { state: text })).toMatchObject({ hasValue: true });
  });
});
