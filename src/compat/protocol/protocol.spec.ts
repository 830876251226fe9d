import { describe, expect, it } from '@jest/globals';
import { toCurrentCommand } from './old-commands.js';
import { flattenErrorDetails } from './flat-errors.js';
import { flattenRecord } from './flat-records.js';
import { flattenReply } from './flat-replies.js';

const db = { tenantId: 'acme', resourceId: 'db' };
const unknownTtl = () => undefined;
const resource = (data = {}, fields = {}) => ({
  kind: 'resource',
  namespace: 'prod',
  id: 'acme/db',
  version: 3,
  data: { ...db, node: 'n1', ...data },
  ...fields,
});

describe('toCurrentCommand', () => {
  it.each(['Batch', 'Transaction'])('renames kind in every step of a %s', (command) => {
    const commands = (name) => [
      { command: 'AssignResource', data: { ...db, [name]: 'queue' } },
      { command: 'ReleaseResource', data: db, expect: { [name]: null } },
      { command: 'PutWidget', data: { kind: 'round' }, expect: { kind: 'square' } },
    ];
    expect(toCurrentCommand(command, { data: { commands: commands('kind') } })).toStrictEqual({
      data: { commands: commands('type') },
    });
  });

  it.each([
    ['AssignResource', { data: { ...db, type: 'queue' } }],
    ['AssignResource', { data: { ...db, type: 'queue', kind: 'database' } }],
    ['AssignResource', { data: null, expect: 7 }],
    ['ClaimOwnership', { data: { ...db, kind: 'queue' } }],
    ['Batch', { data: { commands: [null, 1, { command: 'AssignResource' }] } }],
    ['Batch', { data: { commands: 'none' } }],
    [undefined, {}],
  ])('leaves %s %j unchanged', (command, request) => {
    expect(toCurrentCommand(command, request)).toBe(request);
  });
});

describe('the flat form', () => {
  it.each(['queue', 'instance', 'resource'])('converts a resource of type %s only once', (type) => {
    const flat = flattenRecord(resource({ type }), unknownTtl);
    expect(flat).toMatchObject({ kind: type, id: 'db', node: 'n1', data: { type } });
    expect(flattenRecord(flat, unknownTtl)).toBe(flat);
  });

  it('converts the reads of a transaction', () => {
    const reply = { outcome: 'noop', events: [], record: null, reads: [resource(), null] };
    expect(flattenReply(reply, unknownTtl).reads).toMatchObject([{ id: 'db', node: 'n1' }, null]);
  });

  it('leaves records of other kinds unchanged', () => {
    const widget = resource({}, { kind: 'widget' });
    expect(flattenRecord(widget, unknownTtl)).toBe(widget);
  });

  it('takes the time to live that a dry run would grant from its event', () => {
    const owned = resource({}, { owner: 'ann', fence: 3, ownedUntil: '2030-01-01T00:00:00.000Z' });
    const events = [{ type: 'OwnershipRenewed', data: { ...db, owner: 'ann', ttlMs: 500 } }];
    const changes = [{ before: owned, after: owned }];
    const reply = flattenReply({ outcome: 'applied', events, record: owned, changes }, () => 100);
    expect(reply).toMatchObject({
      record: { ttlMs: 500, expiresAt: owned.ownedUntil },
      changes: [{ before: { ttlMs: 100 }, after: { ttlMs: 500 } }],
    });
  });

  it.each([
    ['EvictTenant', { rule: 'record-exists' }, 'tenant-exists'],
    ['DeregisterInstance', { rule: 'record-exists' }, 'instance-exists'],
    ['Batch', { rule: 'removed-unowned', command: 'ReleaseResource' }, 'resource-released-unowned'],
    [null, { rule: 'released-by-owner', record: resource() }, 'ownership-released-by-owner'],
    ['RemoveWidget', { rule: 'record-exists' }, 'record-exists'],
  ])('names the rule that rejected %s with %j', (name, details, rule) => {
    const request = { name, wasAdapted: false };
    expect(flattenErrorDetails({ message: '', details }, request, unknownTtl)).toMatchObject({
      rule,
    });
  });
});
