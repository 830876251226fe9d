import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import {
  validateCommand,
  buildKindDefinition,
  KindRegistry,
  BUILT_IN_KINDS,
} from '@metad/kinds/rules';
import { queriesForKind, tableDefinitionForKind } from '@metad/kinds/queries';
import {
  applyResultToError,
  StateMachineHarness,
  applyResultToReply,
} from '@metad/state-machine/testing';
import { maintenance } from './maintenance.js';

const GUIDE = join(import.meta.dirname, '../../CONTRIBUTING.md');
const CODE = join(import.meta.dirname, 'maintenance.ts');

describe('the example kind in CONTRIBUTING.md', () => {
  it('shows the declaration that is run here, word for word', () => {
    const shown = /```ts\n\/\/ libs\/kinds\/src\/built-in\/maintenance.ts\n([\s\S]*?)```/.exec(
      readFileSync(GUIDE, 'utf8'),
    );
    const code = readFileSync(CODE, 'utf8').replace('@metad/kinds', '../declaration.js');
    expect(shown?.[1]).toBe(code);
  });
});

describe('a sixth kind', () => {
  const registry = new KindRegistry([...BUILT_IN_KINDS.kinds, buildKindDefinition(maintenance)]);
  const upgrade = { node: 'n1', reason: 'kernel upgrade', ttlMs: 60_000 };

  it('has everything that the others have, for one declaration', async () => {
    const log = new StateMachineHarness(registry);
    const commandId = log.freshId();
    const begun = log.send('BeginMaintenance', upgrade, { commandId, expect: { absent: true } });
    expect(applyResultToReply(begun).record).toMatchObject({
      id: 'n1',
      data: { ...upgrade, labels: {} },
    });
    const again = log.send('BeginMaintenance', upgrade, { commandId, expect: { absent: true } });
    expect(again).toEqual({ ...begun, duplicate: true });
    expect(
      applyResultToError(log.send('EndMaintenance', { node: 'n1' }, { expect: { version: 7 } }))
        .code,
    ).toBe('VERSION_CONFLICT');
    const copy = await log.restored();
    expect(copy.digest('maintenance')).toBe(log.machine.digest('maintenance'));
    log.now += 60_000;
    expect(log.expire()).toBe(1);
    expect(log.machine.lookup('maintenance', 'prod', 'n1')).toBeNull();
    const batch = { commands: [{ command: 'BeginMaintenance', data: upgrade }] };
    expect(applyResultToReply(log.send('Batch', batch)).events).toHaveLength(1);
  });

  it('is checked and routed at the door', () => {
    const check = (data: Record<string, unknown>) =>
      validateCommand(registry, 'prod', 'BeginMaintenance', { data }, () => 3);
    expect(check(upgrade)).toMatchObject({ partition: 3, grows: true });
    const faulty = { node: 'n1', reason: '', ttlMs: 1 };
    expect(() => check(faulty)).toThrow(/data.reason must not be empty; data.ttlMs/);
  });

  it('has a table with its columns, a look-up, and a list with its filters', () => {
    const { name, columns } = tableDefinitionForKind(maintenance);
    expect([name, ...columns.map((column) => column.name)]).toEqual([
      'maintenance',
      'namespace',
      'node',
      'reason',
      'ticket',
      'labels',
      'ttl_ms',
      'expires_at',
      'version',
      'created_at',
      'updated_at',
      'index',
    ]);
    const [look, list] = queriesForKind(maintenance).queries;
    expect([look?.name, list?.name]).toEqual(['GetMaintenance', 'ListMaintenances']);
    expect(list?.mode === 'list' && Object.keys(list.filters)).toEqual([
      'ticket',
      'label',
      'selector',
    ]);
  });
});
