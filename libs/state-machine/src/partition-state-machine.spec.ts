import { describe, expect, it } from '@jest/globals';
import { asLogIndex } from '@metad/foundation';
import type { JsonRecordData } from '@metad/eventsourcing';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from './testing/state-machine-harness.js';
import {
  applyResultToError,
  applyResultToReply,
  applyResultToReplyJson,
} from './testing/reply-of.js';

const newLog = () => new StateMachineHarness(BUILT_IN_KINDS);
const db1 = { tenantId: 'acme', resourceId: 'db-1' };

describe('a command that is accepted', () => {
  it('answers with version, position, events and record', () => {
    const log = newLog();
    expect(applyResultToReply(log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' }))).toEqual(
      {
        outcome: 'applied',
        version: 1,
        position: 'm1.c7f3.1.1',
        events: [{ type: 'TenantPlaced', data: { tenantId: 'acme', cell: 'eu-1', labels: {} } }],
        record: {
          kind: 'tenant',
          namespace: 'prod',
          id: 'acme',
          version: 1,
          createdAt: '1970-01-01T00:16:40.000Z',
          updatedAt: '1970-01-01T00:16:40.000Z',
          data: { tenantId: 'acme', cell: 'eu-1', labels: {} },
        },
      },
    );
  });

  it('is a noop when it changes nothing', () => {
    const log = newLog();
    log.send('AssignResource', { ...db1, node: 'n1', labels: { a: '1', b: '2' } });
    const again = log.send('AssignResource', { ...db1, labels: { b: '2', a: '1' }, node: 'n1' });
    expect(applyResultToReply(again)).toMatchObject({ outcome: 'noop', version: 1, events: [] });
    expect(log.applied[1]?.changes).toEqual([]);
  });
});

describe('a repeated command', () => {
  it('gets the first outcome, whatever happened since', () => {
    const log = newLog();
    const commandId = log.freshId();
    const first = applyResultToReply(
      log.send('AssignResource', { ...db1, node: 'n1' }, { commandId }),
    );
    log.send('AssignResource', { ...db1, node: 'n2' });
    const again = applyResultToReply(
      log.send('AssignResource', { node: 'n1', ...db1 }, { commandId }),
    );
    expect(again).toEqual({ ...first, outcome: 'duplicate' });
    expect(log.machine.lookup('resource', 'prod', 'acme/db-1')?.version).toBe(2);
  });

  it('gets the first rejection, even if it would be accepted now', () => {
    const log = newLog();
    const commandId = log.freshId();
    expect(
      applyResultToError(log.send('EvictTenant', { tenantId: 'acme' }, { commandId })).code,
    ).toBe('NOT_FOUND');
    log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    expect(
      applyResultToError(log.send('EvictTenant', { tenantId: 'acme' }, { commandId })).code,
    ).toBe('NOT_FOUND');
  });

  it('is rejected if its content differs', () => {
    const log = newLog();
    const commandId = log.freshId();
    log.send('AssignResource', { ...db1, node: 'n1' }, { commandId });
    const other = log.send('AssignResource', { ...db1, node: 'n2' }, { commandId });
    expect(applyResultToError(other).code).toBe('COMMAND_ID_REUSED');
    expect(log.machine.lookup('resource', 'prod', 'acme/db-1')?.value['node']).toBe('n1');
  });

  it('is rejected if it differs only in the fields that it removes', () => {
    const log = newLog();
    const commandId = log.freshId();
    log.send('AssignResource', { ...db1, node: 'n1' }, { commandId });
    const other = log.send('AssignResource', { ...db1, node: 'n1', type: null }, { commandId });
    expect(applyResultToError(other).code).toBe('COMMAND_ID_REUSED');
  });

  it('receives the current state of the record that it targets', () => {
    const log = newLog();
    const commandId = log.freshId();
    log.send('AssignResource', { ...db1, node: 'n1' }, { commandId });
    log.send('AssignResource', { ...db1, node: 'n2' });
    const reused = (command: string, data: Record<string, unknown>) =>
      applyResultToError(log.send(command, data, { commandId })).details;
    expect(reused('AssignResource', { ...db1, node: 'n9' })).toMatchObject({
      rule: 'command-id-once',
      version: 2,
      record: { id: 'acme/db-1', data: { node: 'n2' }, version: 2 },
    });
    const absent = { tenantId: 'acme', resourceId: 'db-2' };
    expect(reused('ReleaseResource', absent)).toMatchObject({ version: 0, record: null });
    const batch = { commands: [{ command: 'AssignResource', data: { ...db1, node: 'n9' } }] };
    const renewal = { service: 'api', instanceIds: ['i'] };
    for (const details of [reused('Batch', batch), reused('RenewInstances', renewal)]) {
      expect(details).toMatchObject({ rule: 'command-id-once' });
      expect(Object.keys(details).sort()).toEqual(['position', 'rule']);
    }
    const request = { commandId, data: { ...db1, node: 'n9' } };
    const dry = log.machine.dryRun('prod', 'AssignResource', request, log.stamp());
    expect(applyResultToError(dry).details).toMatchObject({
      version: 2,
      record: { data: { node: 'n2' } },
    });
  });
});

describe('expect', () => {
  const assign = (log: StateMachineHarness, node: string, expect?: Record<string, unknown>) =>
    log.send('AssignResource', { ...db1, node }, expect === undefined ? {} : { expect });

  it('holds for version, absence, existence and named fields', () => {
    const log = newLog();
    expect(applyResultToReply(assign(log, 'n1', { absent: true })).version).toBe(1);
    expect(applyResultToReply(assign(log, 'n2', { version: 1 })).version).toBe(2);
    expect(applyResultToReply(assign(log, 'n3', { exists: true })).version).toBe(3);
    expect(applyResultToReply(assign(log, 'n4', { node: 'n3', owner: null })).version).toBe(4);
    expect(
      applyResultToReply(assign(log, 'n5', { version: 4, node: 'n4', labels: {} })).version,
    ).toBe(5);
  });

  it('fails as a version conflict that includes the current record', () => {
    const log = newLog();
    assign(log, 'n1');
    const error = applyResultToError(assign(log, 'n2', { version: 7 }));
    expect(error).toMatchObject({ code: 'VERSION_CONFLICT', status: 409, definite: true });
    expect(error.details).toMatchObject({
      rule: 'expect-version',
      expected: 7,
      version: 1,
      record: { id: 'acme/db-1', data: { node: 'n1' }, version: 1 },
    });
  });

  it.each([
    [{ version: 1 }, 'VERSION_CONFLICT', 'expect-version'],
    [{ exists: true }, 'PRECONDITION_FAILED', 'expect-exists'],
    [{ node: 'n1' }, 'PRECONDITION_FAILED', 'expect-field'],
  ])('fails if the record does not exist: %j', (expected, code, rule) => {
    const error = applyResultToError(assign(newLog(), 'n1', expected));
    expect(error.code).toBe(code);
    expect(error.details).toMatchObject({ rule, version: 0, record: null });
  });

  it.each([
    [{ absent: true }, 'expect-absent'],
    [{ node: 'n9' }, 'expect-field'],
    [{ constructor: 'x' }, 'expect-field'],
  ])('fails if the record does not match: %j', (expected, rule) => {
    const log = newLog();
    assign(log, 'n1');
    expect(applyResultToError(assign(log, 'n2', expected)).details).toMatchObject({ rule });
    expect(log.machine.lookup('resource', 'prod', 'acme/db-1')?.version).toBe(1);
  });
});

describe('a deadline', () => {
  it('rejects a command that is applied later in log time, and rejects its retries', () => {
    const log = newLog();
    const commandId = log.freshId();
    const late = { commandId, deadline: '1970-01-01T00:16:40Z' };
    log.now = 1_000_001;
    const error = applyResultToError(log.send('AssignResource', { ...db1, node: 'n1' }, late));
    expect(error).toMatchObject({ code: 'DEADLINE_EXCEEDED', definite: true });
    const later = { commandId, deadline: '1970-01-01T01:00:00Z' };
    expect(applyResultToError(log.send('AssignResource', { ...db1, node: 'n1' }, later)).code).toBe(
      'DEADLINE_EXCEEDED',
    );
  });

  it('lets a command pass that is applied in time', () => {
    const log = newLog();
    const deadline = '1970-01-01T01:16:40.000+01:00';
    expect(
      applyResultToReply(log.send('AssignResource', { ...db1, node: 'n1' }, { deadline })).version,
    ).toBe(1);
  });

  it('is rejected if it is beyond the deduplication window', () => {
    const far = { deadline: '1970-01-02T00:16:41Z' };
    const error = applyResultToError(newLog().send('AssignResource', { ...db1, node: 'n1' }, far));
    expect(error.details).toMatchObject({ rule: 'deadline-within-window' });
  });
});

describe('the deduplication window', () => {
  it('evicts a command once the partition has aged by the window', () => {
    const log = newLog();
    const commandId = log.freshId();
    const place = () => log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' }, { commandId });
    place();
    log.now += 24 * 3_600_000 - 1;
    expect(applyResultToReply(place()).outcome).toBe('duplicate');
    log.now += 1;
    expect(applyResultToReply(place()).outcome).toBe('noop');
  });

  it('accepts an id once per namespace, but only once in total at feature level 1', () => {
    for (const level of [1, 2]) {
      const log = newLog();
      const commandId = log.freshId();
      const place = (namespace: string) =>
        log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' }, { commandId, namespace, level });
      expect(applyResultToReply(place('prod')).outcome).toBe('applied');
      const other = place('test');
      if (level === 1) expect(applyResultToError(other).code).toBe('COMMAND_ID_REUSED');
      else expect(applyResultToReply(other).outcome).toBe('applied');
      expect(applyResultToReply(place('prod')).outcome).toBe('duplicate');
    }
  });

  it('evicts the oldest command early when the table is full', () => {
    const log = newLog();
    log.settings({ commandsRememberedMax: 10 });
    const ids = Array.from({ length: 30 }, () => log.freshId());
    for (const commandId of ids) {
      log.send('PlaceTenant', { tenantId: 'acme', cell: commandId }, { commandId });
    }
    const remembered = ids.filter((commandId) => log.machine.outcomeOf('prod', commandId) !== null);
    expect(remembered).toEqual(ids.slice(-11));
  });
});

describe('a brief outcome', () => {
  it('still prevents a second execution, and reports the position', async () => {
    const log = newLog();
    log.settings({ outcomesInFullMax: 2 });
    const commandId = log.freshId();
    const claim = () => log.send('AssignResource', { ...db1, node: 'n1' }, { commandId });
    const first = applyResultToReply(claim());
    for (const node of ['n2', 'n3', 'n4']) log.send('AssignResource', { ...db1, node });
    const brief = { ...first, outcome: 'duplicate', brief: true, events: [], record: null };
    const again = claim();
    expect(applyResultToReply(again)).toEqual(brief);
    expect(JSON.parse(applyResultToReplyJson(again))).toEqual(brief);
    const copy = await log.restored();
    expect(copy.outcomeOf('prod', commandId)).toEqual(log.machine.outcomeOf('prod', commandId));
    const other = log.send('AssignResource', { ...db1, node: 'n9' }, { commandId });
    expect(applyResultToError(other).details).toMatchObject({
      version: 4,
      record: { data: { node: 'n4' } },
    });
  });

  it('replaces full outcomes beyond 2 MiB from feature level 2 on, unless configured otherwise', async () => {
    const bytesMax = async (set: number | null): Promise<readonly number[]> => {
      const log = newLog();
      if (set !== null) log.settings({ outcomeBytesMax: set });
      const found = [1, 2, 1].map((level) => {
        log.send('PlaceTenant', { tenantId: 'acme', cell: 'eu' }, { level });
        return log.machine.settings.outcomeBytesMax >> 20;
      });
      expect([log.replay().settings, (await log.restored()).settings]).toEqual(
        Array(2).fill(log.machine.settings),
      );
      return found;
    };
    expect(await bytesMax(null)).toEqual([8, 2, 2]);
    expect(await bytesMax(3 << 20)).toEqual([3, 3, 3]);
  });

  it('omits the details of a rejection that are no longer kept', () => {
    const log = newLog();
    log.settings({ outcomesInFullMax: 1 });
    const commandId = log.freshId();
    const evict = () =>
      applyResultToError(log.send('EvictTenant', { tenantId: 'acme' }, { commandId }));
    const { details: first } = evict();
    expect(first).toMatchObject({ version: 0, record: null });
    for (const cell of ['a', 'b', 'c']) log.send('PlaceTenant', { tenantId: 'acme', cell });
    const { code, details } = evict();
    expect(code).toBe('NOT_FOUND');
    expect(details).toEqual({ rule: first['rule'], position: first['position'], brief: true });
  });

  it('is not reported while the full outcome is kept', () => {
    const log = newLog();
    const commandId = log.freshId();
    log.send('AssignResource', { ...db1, node: 'n1' });
    const release = () => log.send('ReleaseResource', db1, { commandId });
    release();
    expect(applyResultToReply(release())).not.toHaveProperty('brief');
    expect(log.machine.outcomeOf('prod', commandId)).not.toHaveProperty('brief');
  });
});

describe('a dry run', () => {
  it('reports the outcome and the changes, and changes nothing', () => {
    const log = newLog();
    log.send('AssignResource', { ...db1, node: 'n1' });
    const before = log.machine.digest();
    const request = { commandId: log.freshId(), data: { ...db1, node: 'n2' } };
    const { outcome, changes } = log.machine.dryRun('prod', 'AssignResource', request, log.stamp());
    expect(outcome).toMatchObject({ accepted: true, version: 2 });
    expect(changes).toMatchObject([{ before: { version: 1 }, after: { version: 2 } }]);
    expect(log.machine.digest()).toBe(before);
    expect(log.machine.lookup('resource', 'prod', 'acme/db-1')?.version).toBe(1);
    expect(log.machine.outcomeOf('prod', request.commandId)).toBeNull();
  });

  it('has the position of the last applied entry, because no entry is written for it', () => {
    const log = newLog();
    log.send('AssignResource', { ...db1, node: 'n1' });
    const index = log.machine.appliedIndex();
    const tried = (command: string, data: JsonRecordData, commandId = log.freshId()) =>
      log.machine.dryRun('prod', command, { commandId, data }, log.stamp()).outcome;
    expect(tried('AssignResource', { ...db1, node: 'n2' })).toMatchObject({
      accepted: true,
      index,
    });
    expect(tried('EvictTenant', { tenantId: 'nobody' })).toMatchObject({ accepted: false, index });
  });

  it('is rejected as the command would be', () => {
    const log = newLog();
    const request = { commandId: log.freshId(), data: { tenantId: 'acme' } };
    const { outcome } = log.machine.dryRun('prod', 'EvictTenant', request, log.stamp());
    expect(outcome).toMatchObject({ accepted: false, rejection: { code: 'NOT_FOUND' } });
  });
});

describe('limits at apply', () => {
  it('rejects a change that makes a record too large', () => {
    const log = newLog();
    const targets = Array.from({ length: 60 }, (_, at) => {
      return { backend: `${at}-${'x'.repeat(900)}`, weight: 1 };
    });
    const put = (routeId: string, pathPrefix: string) =>
      log.send('PutRoute', { table: 'web', routeId, match: { pathPrefix }, targets });
    expect(applyResultToReply(put('r1', '/a')).version).toBe(1);
    expect(applyResultToError(put('r2', '/b'))).toMatchObject({
      code: 'TOO_LARGE',
      details: { limit: 'recordBytesMax', max: 65_536 },
    });
    expect(log.machine.lookup('routing-table', 'prod', 'web')?.version).toBe(1);
  });

  it('stops at an entry that a newer release wrote', () => {
    const log = newLog();
    expect(() => log.send('PlaceTenant', { tenantId: 'a', cell: 'b' }, { level: 99 })).toThrow(
      /feature level 99.*upgrade this node/,
    );
    const bytes = Buffer.from(log.entries[0]?.data ?? []);
    bytes[0] = 9;
    expect(() => newLog().commit(bytes)).toThrow(/entry format 9/);
  });
});

describe('replicas', () => {
  it('agree after a replay and after a snapshot taken in the middle of the log', async () => {
    const log = newLog();
    for (let at = 0; at < 200; at += 1) {
      log.send('AssignResource', {
        tenantId: `t${at % 5}`,
        resourceId: `r${at % 17}`,
        node: `n${at}`,
      });
      if (at % 7 === 0) {
        log.send('ReleaseResource', { tenantId: `t${at % 5}`, resourceId: `r${at % 17}` });
      }
    }
    const { machine } = log;
    expect(log.replay().digest()).toBe(machine.digest());
    const restored = await log.restored(log.replay(asLogIndex(100)));
    for (const entry of log.entries.slice(100)) restored.apply(entry, undefined);
    expect(restored.digest()).toBe(machine.digest());
    expect([...restored.records.records('resource')].length).toBe(
      [...machine.records.records('resource')].length,
    );
  });
});
