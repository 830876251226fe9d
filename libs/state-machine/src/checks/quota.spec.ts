import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { validateCommand, BUILT_IN_KINDS } from '@metad/kinds/rules';
import { DEFAULT_NAMESPACE_QUOTA, type NamespaceQuota } from './namespace-quota.js';
import { checkNamespaceRecordQuota } from './quota.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';

const resource = (resourceId: string) => ({ tenantId: 'acme', resourceId });
const filled = () => {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  for (const id of ['r1', 'r2']) log.send('AssignResource', { ...resource(id), node: 'n1' });
  return log;
};
const check = (
  namespace: string,
  command: string,
  data: Record<string, unknown>,
  quota: Partial<NamespaceQuota> = { records: 2 },
) => {
  const log = filled();
  const { machine } = log;
  const checked = validateCommand(BUILT_IN_KINDS, namespace, command, { data }, () => 1);
  const request = { commandId: '00000000-0000-4000-8000-00000000ffff', data };
  const digest = machine.digest();
  const grownBytes = () => machine.dryRun(namespace, command, request, log.stamp()).grownBytes;
  checkNamespaceRecordQuota(
    machine.records,
    namespace,
    checked,
    { ...DEFAULT_NAMESPACE_QUOTA, ...quota },
    grownBytes,
  );
  expect(machine.digest()).toBe(digest);
};
const refusal = (...args: Parameters<typeof check>): MetadError => {
  try {
    check(...args);
  } catch (error) {
    return error as MetadError;
  }
  throw new Error('was not refused');
};
const assign = (id: string) => ({
  command: 'AssignResource',
  data: { ...resource(id), node: 'n2' },
});

describe('a quota', () => {
  it("rejects a record beyond the namespace's limit, and names the limit", () => {
    const error = refusal('prod', 'AssignResource', assign('r3').data);
    expect(error).toMatchObject({ code: 'QUOTA_EXCEEDED', status: 429 });
    expect(error.details).toMatchObject({ limit: 'records', max: 2 });
  });

  it('counts what a batch would add', () => {
    check('dev', 'Batch', { commands: [assign('r1'), assign('r1'), assign('r2')] });
    const three = ['r1', 'r2', 'r3'].map(assign);
    expect(refusal('dev', 'Batch', { commands: three }).details).toMatchObject({ max: 2 });
  });

  it('rejects growth once the byte quota is used up, and names the limit', () => {
    const none = { recordBytes: 1 };
    const error = refusal('prod', 'AssignResource', assign('r3').data, none);
    expect(error).toMatchObject({ code: 'QUOTA_EXCEEDED' });
    expect(error.details).toMatchObject({ limit: 'recordBytes', max: 1 });
    const larger = { ...resource('r1'), node: 'n'.repeat(9) };
    expect(refusal('prod', 'AssignResource', larger, none).code).toBe('QUOTA_EXCEEDED');
    check('dev', 'AssignResource', assign('r3').data, none);
  });

  it('allows removals and changes that make no record larger', () => {
    const none = { recordBytes: 1 };
    check('prod', 'AssignResource', { ...resource('r1'), node: 'n9' }, none);
    check('prod', 'AssignResource', { ...resource('r1'), node: 'n' }, none);
    check('prod', 'ReleaseResource', resource('r1'), none);
  });

  it('never rejects an update or a removal because of the record count', () => {
    check('prod', 'AssignResource', assign('r1').data);
    check('prod', 'ClaimOwnership', { ...resource('r1'), owner: 'a' });
    check('prod', 'ReleaseResource', resource('r9'));
  });
});
