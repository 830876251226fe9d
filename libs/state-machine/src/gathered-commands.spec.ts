import { beforeEach, describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, CLAIM_KIND } from '@metad/kinds/rules';
import { StateMachineHarness } from './testing/index.js';

const cell = { kind: 'cell', about: 'A target', key: ['name'], fields: {} };
const site = {
  kind: 'site',
  about: 'A record with a unique value',
  key: ['name'],
  fields: { cell: { type: 'id' }, host: { type: 'text' } },
  uniqueInNamespace: ['host'],
};
const references = [{ kind: 'cell', by: ['cell'] }];
let log;

const put = (name, host, options) => log.send('PutSite', { name, cell: 'a', host }, options);

beforeEach(() => {
  log = Object.assign(new StateMachineHarness(BUILT_IN_KINDS), { level: 7, isGathered: true });
  for (const written of [cell, site]) log.kinds({ type: 'ApplyKind', written });
  log.send('PutCell', { name: 'a' });
  put('one', 'x');
});

describe('a command of a gathered namespace', () => {
  it('remembers the rejection of a claim, although the value has become free', () => {
    const options = { commandId: log.freshId() };
    const digest = log.machine.digest();
    expect(put('two', 'x', options).outcome.rejection.rule).toBe('unique');
    expect(log.machine.digest()).toBe(digest);
    expect(log.applied.at(-1)).toMatchObject({ changes: [], rejected: 'RULE_VIOLATED' });
    put('one', 'y');
    expect(put('two', 'x', options)).toMatchObject({
      duplicate: true,
      outcome: { accepted: false },
    });
  });

  it('gives its claims versions of their own', () => {
    put('one', 'y');
    put('two', 'x');
    const { records } = log.machine;
    const all = [...records.records(), ...records.records(CLAIM_KIND.kind)];
    const versions = all.map(({ version }) => version);
    expect(new Set(versions).size).toBe(5);
  });

  it('reports the claims that it would add, and takes none in a dry run', () => {
    const digest = log.machine.digest();
    const dryRun = (name) =>
      log.machine.dryRun(
        'prod',
        'PutSite',
        { commandId: log.freshId(), data: { name, cell: 'a', host: 'y' } },
        log.stamp(),
      );
    expect([dryRun('one').addedClaims, dryRun('two').addedClaims]).toEqual([0, 1]);
    expect(log.machine.digest()).toBe(digest);
  });

  it('deletes no target while its referrers are counted, on any replica', async () => {
    log.kinds({ type: 'ApplyKind', written: { ...site, references } });
    log.send('_CountReferences', { kind: 'site' });
    // A replica that starts from a snapshot has not counted the pending reference.
    const other = await log.restored();
    const options = { commandId: log.freshId() };
    expect(log.send('DeleteCell', { name: 'a' }, options)).toEqual({ status: 'uncounted' });
    expect(other.apply(log.entries.at(-1), undefined)).toEqual({ status: 'uncounted' });
    log.settleKinds();
    expect(log.send('DeleteCell', { name: 'a' }, options).outcome.rejection.rule).toBe('in-use');
  });
});
