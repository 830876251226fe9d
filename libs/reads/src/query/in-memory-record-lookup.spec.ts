import { describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { InMemoryRecordLookup } from './in-memory-record-lookup.js';

const one = asPartitionId(1);
const db1 = { tenantId: 'acme', resourceId: 'db-1' };

/**
 * Creates a log of commands in the namespace `prod`, and a function that looks up a command's
 * outcome.
 */
function nodeOver(log = new StateMachineHarness(BUILT_IN_KINDS)) {
  const lookup = new InMemoryRecordLookup(() => log.machine, {
    cluster: () => ({ incarnation: 'c7f3' }),
  } as never);
  return {
    log,
    told: (namespace: string, commandId: string) => lookup.outcomeOf(one, namespace, commandId),
    sent(command: string, data: Record<string, unknown>): string {
      const commandId = log.freshId();
      log.send(command, data, { commandId });
      return commandId;
    },
  };
}

describe('the outcome of a command', () => {
  it('is returned in the namespace of the command, whether it was accepted or rejected', () => {
    const { sent, told } = nodeOver();
    const placed = sent('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    const assigned = sent('AssignResource', { ...db1, node: 'n1' });
    const early = sent('EvictTenant', { tenantId: 'acme' });
    const released = sent('ReleaseResource', db1);
    const again = sent('ReleaseResource', db1);
    expect(told('prod', placed)).toMatchObject({ record: { data: { cell: 'eu-1' } } });
    expect(told('prod', assigned)).toMatchObject({ record: { data: { node: 'n1' } } });
    expect(told('prod', early)).toMatchObject({ error: { code: 'RULE_VIOLATED' } });
    expect(told('prod', released)).toMatchObject({
      record: null,
      events: [{ type: 'ResourceReleased' }],
    });
    expect(told('prod', again)).toMatchObject({ error: { code: 'NOT_FOUND' } });
    for (const commandId of [placed, assigned, early, released, again]) {
      expect(told('test', commandId)).toBeNull();
    }
  });

  it('is returned for batched renewals, each in its own namespace', () => {
    const { log, told } = nodeOver();
    const data = { service: 'api', instanceIds: ['i-1'] };
    const [first, second] = [log.freshId(), log.freshId()];
    log.renew(
      'RenewInstances',
      [first, second].map((commandId) => ({ commandId, data })),
    );
    expect(told('prod', second)).toHaveProperty('events.0.data');
    expect(told('test', second)).toBeNull();
  });

  it('is unknown for a command that was never received', () => {
    const { log, told } = nodeOver();
    expect(told('prod', log.freshId())).toBeNull();
  });

  it('is returned in full at first, and later in a form that is marked as brief', () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    log.settings({ outcomesInFullMax: 2 });
    const { told } = nodeOver(log);
    const [done, refused] = [log.freshId(), log.freshId()];
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' }, { commandId: done });
    log.send('EvictTenant', { tenantId: 'nobody' }, { commandId: refused });
    const outcomes = () => [done, refused].map((id) => told('prod', id));
    const [full, error] = outcomes();
    expect(full).toMatchObject({ events: [{ type: 'TenantPlaced' }], record: { id: 'acme' } });
    expect(full).not.toHaveProperty('brief');
    expect(error).toMatchObject({ error: { details: { version: 0, record: null } } });
    for (const cell of ['a', 'b', 'c']) log.send('PlaceTenant', { tenantId: 'other', cell });
    const [short, shortError] = outcomes();
    expect(short).toEqual({ ...full, brief: true, events: [], record: null });
    const details = { rule: expect.any(String), position: expect.any(String), brief: true };
    expect(shortError).toMatchObject({ error: { code: 'NOT_FOUND' } });
    expect((shortError['error'] as { details: object }).details).toEqual(details);
  });
});
