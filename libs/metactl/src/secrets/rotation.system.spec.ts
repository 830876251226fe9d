import { randomUUID } from 'node:crypto';
import { describe, expect, it } from '@jest/globals';
import { MetadError } from '@metad/contract';
import { keyIdOfSealedText } from '@metad/kinds';
import {
  BUILT_IN_KINDS,
  FieldKey,
  revealRecordData,
  sealRequest,
  toResealingCommandId,
} from '@metad/kinds/rules';
import { toApiRecordBody } from '@metad/state-machine';
import { applyResultToReply, StateMachineHarness } from '@metad/state-machine/testing';
import { listedValuesMax, passesMax, rotateSecrets } from './rotation.js';
import { patchCommandOf } from './secret-cluster.js';

const [lost, older, newer] = [1, 2, 3].map((byte) => new FieldKey(Buffer.alloc(32, byte)));
const secret = { type: 'text', secret: true, optional: true };
const fields = { email: secret, phone: secret, visits: { type: 'integer', default: 0 } };
const CUSTOMER = { kind: 'customer', about: 'Customers', key: ['name'], fields };

/** One partition with the real rules, behind a node that seals with the last of `keys`. */
class Cluster {
  log = new StateMachineHarness(BUILT_IN_KINDS);
  keys = [older];
  scans = 0;
  beforePatch: (request) => unknown = () => undefined;
  ring = {
    sealingKey: () => this.keys.at(-1),
    find: (id) => this.keys.find((key) => key.id === id),
  };

  constructor(options = {}) {
    this.log.level = 8;
    this.declare(options);
  }

  declare(options) {
    this.log.kinds({ type: 'ApplyKind', written: { ...CUSTOMER, ...options } });
  }

  send(verb, data, options = {}) {
    const [command, { namespace = 'prod' }] = [`${verb}Customer`, options];
    const sealed = sealRequest(
      this.log.machine.kinds.registry,
      namespace,
      command,
      { data, ...options },
      this.ring,
    );
    return applyResultToReply(this.log.send(command, sealed.data, options));
  }

  records = () => [...this.log.machine.records.currentRecords('customer')].map(toApiRecordBody);
  declaration = () => this.log.machine.kinds.registry.kind('customer').declaration;
  revealed = () =>
    this.records().map(({ namespace, data }) =>
      revealRecordData(this.declaration(), namespace, data, this.ring),
    );

  status = async () => ({
    active: this.keys.at(-1).id,
    members: [
      { node: 'n1', keys: this.keys.map(({ id }) => id) },
      { node: 'n2', keys: null },
    ],
  });
  kinds = async () => [this.declaration()];
  scan() {
    this.scans += 1;
    return [...this.records().slice(0, 1), 'restart', ...this.records()];
  }
  async patch(kind, namespace, request) {
    expect(patchCommandOf(kind)).toBe('PatchCustomer');
    await this.beforePatch(request);
    return this.send('Patch', request.data, {
      namespace,
      expect: request.expect,
      commandId: request.commandId,
    }).outcome;
  }

  rotate(options = {}) {
    if (!this.keys.includes(newer)) this.keys.push(newer);
    return rotateSecrets(this, { activeKey: newer.id, onProgress: () => undefined, ...options });
  }
}

const ann = { name: 'ann', email: 'ann@example.com' };
const complete = (rotated) => ({ rotated, remaining: 0, skipped: [] });

function clusterWith(count) {
  const cluster = new Cluster();
  for (let at = 0; at < count; at += 1) cluster.send('Put', { ...ann, name: `c${at}` });
  return cluster;
}

describe('a rotation', () => {
  it('seals the values of all namespaces again, and writes nothing when it is repeated', async () => {
    const cluster = new Cluster();
    cluster.send('Put', { ...ann, phone: '555' });
    cluster.send('Put', ann, { namespace: 'test' });
    cluster.send('Put', { name: 'bob' });
    const before = cluster.revealed();
    expect([await cluster.rotate(), cluster.scans]).toEqual([complete(3), 2]);
    cluster.keys = [newer];
    expect(cluster.revealed()).toEqual(before);
    const entries = cluster.log.entries.length;
    expect([await cluster.rotate(), cluster.log.entries.length]).toEqual([complete(0), entries]);
  });

  it.each([
    [
      'is being deleted',
      { finalizers: ['mail'], reconciled: true },
      {},
      ['Delete', { name: 'ann' }],
    ],
    [
      'may not change its secrets',
      { checks: { frozen: { rule: 'oldSelf.visits > 0', bindsSecrets: true } } },
      {},
      null,
    ],
    ['has an owner', { owner: true }, {}, ['Claim', { name: 'ann', owner: 'w1' }]],
    ['must have a TTL', { ttl: 'required' }, { ttlMs: 60_000 }, null],
    [
      'must count its changes',
      { checks: { counted: { rule: 'self.visits > oldSelf.visits' } } },
      {},
      null,
    ],
  ])('covers a record that %s', async (_, options, data, command) => {
    const cluster = new Cluster(options);
    cluster.send('Put', { ...ann, ...data });
    if (command) cluster.send(...command);
    const [{ generation: _generation, ...before }] = cluster.revealed();
    const [{ owner }] = cluster.records();
    expect(await cluster.rotate()).toEqual(complete(1));
    cluster.keys = [newer];
    expect(cluster.revealed()).toMatchObject([before]);
    expect(cluster.records()[0].owner).toBe(owner);
  });

  it('skips only the records that block a pending change of their kind', async () => {
    const cluster = clusterWith(1);
    cluster.send('Put', { ...ann, visits: 9 });
    cluster.declare({ fields: { ...fields, visits: { ...fields.visits, max: 5 } } });
    const skipped = [{ id: 'ann', reason: expect.stringContaining('would not be as declared') }];
    expect(await cluster.rotate()).toMatchObject({ rotated: 1, remaining: 1, skipped });
    cluster.log.settleKinds();
    expect(await cluster.rotate()).toEqual(complete(1));
  });

  it.each([
    ['changes the value', ['Patch', { name: 'ann', email: 'new@' }], [{ email: 'new@' }], 0],
    ['removes the value', ['Put', { name: 'ann' }], [{ name: 'ann' }], 0],
    ['begins the deletion', ['Delete', { name: 'ann' }], [ann], 1],
  ])(
    'keeps the write of a client that %s after the scan',
    async (_, command, expected, rotated) => {
      const cluster = new Cluster({ finalizers: ['mail'], reconciled: true });
      cluster.send('Put', ann);
      cluster.beforePatch = () => cluster.send(...command);
      expect(await cluster.rotate()).toEqual(complete(rotated));
      expect(cluster.revealed().map(({ email }) => email)).toEqual(
        expected.map(({ email }) => email),
      );
    },
  );

  it('does not recreate a record that is deleted after the scan', async () => {
    const cluster = clusterWith(1);
    cluster.beforePatch = () => cluster.send('Delete', { name: 'c0' }, { ifExists: true });
    expect([await cluster.rotate(), cluster.records()]).toEqual([complete(0), []]);
  });

  it('covers a record whose version changes before every patch', async () => {
    const cluster = clusterWith(1);
    let visits = 0;
    cluster.beforePatch = () => cluster.send('Patch', { name: 'c0', visits: (visits += 1) });
    expect(await cluster.rotate()).toEqual(complete(1));
    expect(cluster.revealed()).toMatchObject([{ email: ann.email, visits }]);
  });

  it.each([
    ['no member has its key', [older], 'no member has the key'],
    ['it does not open', [{ id: lost.id, open: () => null }, older], 'is damaged'],
  ])("lists a value if %s, and rotates the record's other values", async (_, keys, reason) => {
    const cluster = new Cluster();
    cluster.keys = [lost];
    cluster.send('Put', ann);
    cluster.keys = keys;
    cluster.send('Patch', { name: 'ann', phone: '555' });
    const place = { namespace: 'prod', kind: 'customer', id: 'ann', field: 'email', key: lost.id };
    const skipped = [{ ...place, reason: expect.stringContaining(reason) }];
    expect(await cluster.rotate()).toEqual({ rotated: 1, remaining: 1, skipped });
    expect(keyIdOfSealedText(cluster.records()[0].data.phone)).toBe(newer.id);
  });

  it('counts the skipped values that it does not list', async () => {
    const cluster = clusterWith(listedValuesMax + 2);
    cluster.keys = [];
    const { remaining, skipped } = await cluster.rotate();
    expect([remaining, skipped.length, cluster.scans]).toEqual([
      listedValuesMax + 2,
      listedValuesMax,
      1,
    ]);
  });

  it('ends although a record conflicts in every pass', async () => {
    const cluster = clusterWith(1);
    cluster.beforePatch = () => Promise.reject(new MetadError('VERSION_CONFLICT', 'changed'));
    expect([(await cluster.rotate()).remaining, cluster.scans]).toEqual([1, passesMax]);
  });

  it('fails if another key is activated meanwhile', async () => {
    const cluster = clusterWith(1);
    cluster.beforePatch = () => cluster.keys.push(lost);
    await expect(cluster.rotate()).rejects.toThrow(`the key ${lost.id} was activated during`);
  });

  it.each(['NO_LEADER', 'RATE_LIMITED', 'FORBIDDEN'])(
    'sends no further patch after %s',
    async (code) => {
      const cluster = clusterWith(20);
      let sent = 0;
      cluster.beforePatch = async () => {
        sent += 1;
        await new Promise(setImmediate);
        throw new MetadError(code, 'failed');
      };
      await expect(cluster.rotate({ concurrency: 4 })).rejects.toMatchObject({ code });
      expect(sent).toBe(4);
    },
  );
});

describe('the command id of a resealing', () => {
  const location = { namespace: 'prod', kind: 'customer', field: 'email', id: 'c0' };
  const email = older.seal(location, ann.email);
  function send(verb, data, expected) {
    const cluster = clusterWith(1);
    cluster.keys.push(newer);
    const commandId = toResealingCommandId(randomUUID());
    return cluster.send(verb, { name: 'c0', ...data }, { commandId, expect: expected });
  }

  it('is accepted after another node has resealed the value', () => {
    const forwarded = { email: newer.seal(location, ann.email) };
    expect(send('Patch', forwarded, { email }).outcome).toBe('applied');
  });

  it.each([
    ['a clear value', 'Patch', { email: 'new@' }, { email }],
    ['another value', 'Patch', { email: newer.seal(location, 'new@') }, { email }],
    ['a removal', 'Patch', { email: null }, { email }],
    ['another field', 'Patch', { email, visits: 1 }, { email }],
    ['a text that is not expected', 'Patch', { email }, { version: 1 }],
    ['a put', 'Put', { email }, { email }],
  ])('is rejected for %s', (_, verb, data, expected) => {
    expect(() => send(verb, data, expected)).toThrow('commandId is reserved');
  });
});
