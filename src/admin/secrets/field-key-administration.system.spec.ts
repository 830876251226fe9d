import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { LEVEL_OF } from '@metad/contract';
import { keyIdOfSealedText } from '@metad/kinds';
import { BUILT_IN_KINDS, FieldKey } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { CommandSealing } from '../../secrets/command-sealing.js';
import { FieldKeyStore } from '../../secrets/field-key-store.js';
import { FieldKeyAdministration, settleMs } from './field-key-administration.js';
import { SecretOperations } from './secret.operations.js';

const materials = [1, 2].map((byte) => Buffer.alloc(32, byte));
const [older, newer] = materials.map((material) => new FieldKey(material).id);
const ACTIVATED = { active: newer, changed: true };

const log = new StateMachineHarness(BUILT_IN_KINDS);
log.level = LEVEL_OF.secretFields;
const fields = { email: { type: 'text', secret: true } };
log.kinds({
  type: 'ApplyKind',
  written: { kind: 'customer', about: 'Customers', key: ['name'], fields },
});

let folder: string;
let clock: ManualClock;
let members: Member[];

/** A node that has both keys, and seals with the older one until it applies an activation. */
class Member {
  disk = 'disk';
  leaving = false;
  answers = true;
  lags = false;
  led = { term: 1, commit: 5, lastIndex: 5 };
  activeFieldKey = older;
  store: FieldKeyStore;
  operations: SecretOperations;

  constructor(readonly node: string) {
    const directory = {
      cluster: () => ({ featureLevel: log.level, members, activeFieldKey: this.activeFieldKey }),
    };
    const askOrNull = async (name) => {
      const peer = members.find((member) => member.node === name);
      return peer.answers ? peer.operations.report() : null;
    };
    const leader = {
      caughtUp: async () => undefined,
      runOnLeader: (_request, _ms, run) => run(),
      runIfLeader: (run) => run(),
    };
    const propose = async ({ keyId }) => {
      for (const member of members) if (!member.lags) member.activeFieldKey = keyId;
      return { accepted: true };
    };
    const logger = { info: () => undefined, error: () => undefined };
    this.store = new FieldKeyStore({ fieldKeysFile: join(folder, 'keys') }, directory, logger);
    const consensus = { ledPartitions: () => [1], node: { status: () => this.led } };
    const ports = [directory, { askOrNull }, leader, { propose }, node, clock, consensus];
    this.operations = new SecretOperations(new FieldKeyAdministration(this.store, ...ports));
  }

  /** Seals a command. `attempt` seals it again, and returns the key of its text. */
  beginWrite() {
    const sealing = new CommandSealing(this.store);
    let request = { data: { name: 'ann', email: 'ann@example.com' } };
    const attempt = () => {
      request = sealing.seal(log.machine.kinds.registry, 'prod', 'PutCustomer', request);
      return keyIdOfSealedText(request.data.email);
    };
    return { sealing, attempt, key: attempt() };
  }
}

/** Starts an activation on the first member. The result advances the time, and returns the outcome. */
function activate() {
  let outcome = 'waiting';
  const record = (result) => (outcome = result);
  members[0].operations.activate().then(record, record);
  return (ms = 200) => clock.advance(ms).then(() => outcome);
}

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'metad-keys-'));
  writeFileSync(join(folder, 'keys'), materials.map((key) => key.toString('base64')).join('\n'));
  clock = new ManualClock();
  members = ['n1', 'n2', 'n3'].map((node) => new Member(node));
});

afterEach(() => {
  for (const { store } of members) store.onModuleDestroy();
  rmSync(folder, { recursive: true });
});

describe('the activation of a field key', () => {
  it.each([
    ['its own node', 0, false],
    ['another member', 2, false],
    ['a member that is being removed', 1, true],
  ])('waits for every write that %s has sealed with the older key', async (_, at, leaving) => {
    members[at].leaving = leaving;
    const writes = [1, 2, 3].map(() => members[at].beginWrite());
    const outcome = activate();
    for (const { sealing, key } of [writes[0], writes[2], writes[1]]) {
      expect([key, await outcome()]).toEqual([older, 'waiting']);
      sealing.end();
    }
    expect(await outcome()).toEqual(ACTIVATED);
  });

  it('waits for a member that has not applied it, and for the writes sealed meanwhile', async () => {
    members[1].lags = true;
    const outcome = activate();
    expect(await outcome()).toBe('waiting');
    const write = members[1].beginWrite();
    members[1].activeFieldKey = newer;
    expect([write.key, await outcome()]).toEqual([older, 'waiting']);
    write.sealing.end();
    expect(await outcome()).toEqual(ACTIVATED);
  });

  it('does not wait for new writes and new attempts, which have the new key', async () => {
    const write = members[1].beginWrite();
    const outcome = activate();
    expect(await outcome()).toBe('waiting');
    expect([members[1].beginWrite().key, await outcome()]).toEqual([newer, 'waiting']);
    expect([write.attempt(), await outcome()]).toEqual([newer, ACTIVATED]);
  });

  it.each([
    ['is committed', { term: 1, commit: 6, lastIndex: 9 }],
    ['has lost its leader', null],
  ])('waits until the entry of a write with an unknown outcome %s', async (_, led) => {
    const write = members[1].beginWrite();
    const outcome = activate();
    expect(await outcome()).toBe('waiting');
    members[1].led.lastIndex = 6;
    write.sealing.end();
    expect(await outcome()).toBe('waiting');
    members[1].led = led;
    expect(await outcome()).toEqual(ACTIVATED);
  });

  it('waits for a retry that tries the older key', async () => {
    expect(await activate()()).toEqual(ACTIVATED);
    const { sealing, attempt } = members[1].beginWrite();
    expect([sealing.tryAnotherKey(), attempt()]).toEqual([true, older]);
    expect(await activate()()).toBe('waiting');
  });

  it('fails if a write does not end, and waits again when it is repeated', async () => {
    const write = members[1].beginWrite();
    const error = { code: 'OUTCOME_UNKNOWN', details: { node: 'n2' } };
    expect(await activate()(settleMs)).toMatchObject(error);
    const outcome = activate();
    expect(await outcome()).toBe('waiting');
    write.sealing.end();
    expect(await outcome()).toEqual({ active: newer, changed: false });
  });

  it('keeps waiting for a write while its member misses some requests', async () => {
    const write = members[1].beginWrite();
    const outcome = activate();
    for (const answers of [true, false, true]) {
      members[1].answers = answers;
      expect(await outcome()).toBe('waiting');
    }
    write.sealing.end();
    expect(await outcome()).toEqual(ACTIVATED);
  });

  it('waits until its limit for a member that dies, but not again when it is repeated', async () => {
    const { operations } = members[1];
    const report = operations.report();
    operations.report = () => {
      members[1].answers = false;
      return report;
    };
    const outcome = activate();
    expect(await outcome()).toBe('waiting');
    expect(await outcome(settleMs)).toEqual(ACTIVATED);
    expect(await activate()()).toEqual({ active: newer, changed: false });
  });

  it('does not begin while a member is silent', async () => {
    members[2].answers = false;
    expect(await activate()()).toHaveProperty(
      'message',
      expect.stringMatching(/n3 does not answer/),
    );
    expect(members[0].activeFieldKey).toBe(older);
  });
});
