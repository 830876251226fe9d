import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { validateCommand, BUILT_IN_KINDS } from '@metad/kinds/rules';
import { checkRecordBytesPerCommand, maxRecordBytesPerCommand } from './work.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';

type Data = Record<string, unknown>;

/** Labels of about 16 KB. */
const labels = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [at, 'x'.repeat(250)]));
const times = <Made>(count: number, make: (at: number) => Made) =>
  Array.from({ length: count }, (_, at) => make(at));
const batch = (commands: readonly object[]): [string, Data] => ['Batch', { commands }];
const place = (tenantId: string, more: Data = {}) => {
  return { command: 'PlaceTenant', data: { tenantId, cell: 'eu', ...more } };
};

const log = new StateMachineHarness(BUILT_IN_KINDS);
for (let at = 0; at < 80; at += 1) log.send('PlaceTenant', place(`t${at}`, { labels }).data);
log.send('AssignResource', { tenantId: 't1', resourceId: 'r', node: 'n', labels });
const instance = { service: 'web', address: 'a', port: 1, ttlMs: 1_000 };
for (let at = 0; at < 600; at += 1) {
  log.send('RegisterInstance', { ...instance, instanceId: `i${at}`, metadata: labels });
}

function work(level: number, command: string, data: Data): number {
  const checked = validateCommand(BUILT_IN_KINDS, 'prod', command, { data }, () => 1);
  return checkRecordBytesPerCommand(log.machine.records, 'prod', checked, level);
}
function refusal(level: number, command: string, data: Data): MetadError {
  try {
    work(level, command, data);
  } catch (error) {
    return error as MetadError;
  }
  throw new Error('was not refused');
}

describe('the work limit of a command', () => {
  it('rejects a command that touches too many bytes of records, and names the limit', () => {
    const error = refusal(2, ...batch(times(40, (at) => place(`t${at}`))));
    expect(error).toMatchObject({ code: 'TOO_LARGE', definite: true });
    expect(error.details).toMatchObject({ limit: 'work', max: maxRecordBytesPerCommand });
    expect(error.message).toContain(`the limit is ${maxRecordBytesPerCommand} bytes`);
    work(2, ...batch(times(20, (at) => place(`t${at}`))));
    work(2, ...batch(times(128, (at) => place(`new${at}`))));
  });

  it('counts every step on a record, and counts merged steps less', () => {
    const same = batch(times(60, (at) => place('t1', { node: `n${at}` })));
    expect(refusal(1, ...same).code).toBe('TOO_LARGE');
    work(2, ...same);
    const data = { tenantId: 't1', resourceId: 'r', owner: 'a' };
    const verbs = ['ClaimOwnership', 'ReleaseOwnership'];
    const owned = batch(times(120, (at) => ({ command: verbs[at % 2], data })));
    expect(refusal(2, ...owned).code).toBe('TOO_LARGE');
  });

  it('counts a record that the batch itself makes large', () => {
    const patches = times(100, (at) => place('new', { node: `n${at}` }));
    expect(refusal(1, ...batch([place('new', { labels }), ...patches])).code).toBe('TOO_LARGE');
  });

  it('counts each renewed record once', () => {
    const renew = (ids: string[]): [string, Data] => [
      'RenewInstances',
      { service: 'web', instanceIds: ids },
    ];
    expect(refusal(2, ...renew(times(300, (at) => `i${at}`))).code).toBe('TOO_LARGE');
    const some = work(2, ...renew(times(150, (at) => `i${at}`)));
    expect(some).toBeGreaterThan(maxRecordBytesPerCommand / 2);
    expect(work(2, ...renew(times(1_000, (at) => `i${at % 150}`)))).toBe(some);
    expect(work(2, ...renew(times(1_000, (at) => `unknown${at}`)))).toBe(0);
  });
});
