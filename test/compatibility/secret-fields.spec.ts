import { expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, FieldKey, sealRequest } from '@metad/kinds/rules';
import { encodeJsonLogEntry, SystemStateMachine } from '@metad/state-machine';
import { applyResultToError, StateMachineHarness } from '@metad/state-machine/testing';
import { readGoldenJson } from './released-files.js';

const material = Buffer.from(Array.from({ length: 32 }, (_, at) => at));
const key = new FieldKey(material);
const keys = { sealingKey: () => key, find: () => key };
const location = { namespace: 'prod', kind: 'customer', field: 'email', id: 'acme/ann' };
/** The key wrap has separate steps for values of at most 8 bytes. */
const VALUES = ['a', '8 bytes.', '9 bytes..', 'ann@example.com', 'é 😀\n'.repeat(20)];

const secret = { type: 'text', secret: true, optional: true };
const customer = { kind: 'customer', about: 'Customers', key: ['org', 'name'] };
const DECLARED = { ...customer, fields: { email: secret, phone: secret } };
const DROPPED = { ...customer, fields: { email: secret }, dropped: ['phone'] };

function activationAt(level) {
  const began = { disks: { n1: 'd1' }, partitions: 2 };
  const stamp = { time: 1_800_000_000_000, monotonic: 5, level, isGathered: false };
  return [
    { type: 'InitCluster', clusterId: 'metad', incarnation: 'aa', began, featureLevel: level },
    { type: 'ActivateFieldKey', keyId: '0badcafe' },
    { type: 'ActivateFieldKey', keyId: key.id },
  ].map((command) => Buffer.from(encodeJsonLogEntry('system', stamp, command)).toString('base64'));
}

async function replay(entries) {
  const machine = new SystemStateMachine(() => undefined);
  const results = entries.map((entry, at) =>
    machine.apply({ index: at + 1, term: 1, kind: 'command', data: Buffer.from(entry, 'base64') }),
  );
  let snapshot = '';
  for await (const chunk of machine.capture().chunks()) snapshot += Buffer.from(chunk).toString();
  return { results, snapshot, digest: machine.digest() };
}

/** Writes a record, drops one of its secret fields, and then writes that field again. */
async function recordPartition() {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 7;
  const put = (given) => {
    const request = { data: { org: 'acme', name: 'ann', ...given } };
    const { data } = sealRequest(log.machine.kinds.registry, 'prod', 'PutCustomer', request, keys);
    return { data, result: log.send('PutCustomer', data) };
  };
  log.kinds({ type: 'ApplyKind', written: DECLARED }, 7);
  put({ email: 'ann@example.com', phone: '555 0100' });
  log.kinds({ type: 'ApplyKind', written: DROPPED }, 7);
  log.settleKinds(7);
  const { data, result } = put({ phone: '555 0199' });
  const { kinds, records } = await log.restored();
  return {
    kinds: kinds.applied,
    record: records.get('customer', 'prod', 'acme/ann').value,
    droppedWrite: { data, rule: applyResultToError(result).details.rule },
  };
}

async function record() {
  const entries = activationAt(7);
  return {
    key: material.toString('base64'),
    keyId: key.id,
    texts: VALUES.map((value) => ({ ...location, value, text: key.seal(location, value) })),
    system: { entries, ...(await replay(entries)) },
    partition: await recordPartition(),
  };
}

it('seals values, activates keys and drops secret fields as level 7 does', async () => {
  const recorded = await record();
  const golden = await readGoldenJson('secret-fields', 7, () => recorded);
  expect(recorded).toEqual(golden);
  expect(golden.partition.kinds).toMatchObject([{ droppedSecrets: ['phone'] }]);

  const goldenKey = new FieldKey(Buffer.from(golden.key, 'base64'));
  expect(golden.texts.map((one) => goldenKey.open(one, one.text))).toEqual(VALUES);

  const { entries, snapshot, digest } = golden.system;
  expect(golden.system).toMatchObject(await replay(entries));
  const restored = new SystemStateMachine(() => undefined);
  await restored.restore({ index: entries.length }, [Buffer.from(snapshot)]);
  expect([restored.digest(), restored.state().activeFieldKey]).toEqual([digest, golden.keyId]);
});

it('neither declares a secret field nor activates a key at level 6', async () => {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const declare = async () => log.kinds({ type: 'ApplyKind', written: DECLARED }, 6);
  await expect(declare()).rejects.toMatchObject({
    code: 'RULE_VIOLATED',
    message: expect.stringContaining('feature level 7'),
    details: { rule: 'feature-level' },
  });

  const { results, snapshot } = await replay(activationAt(6));
  expect(results.at(-1)).toMatchObject({
    accepted: false,
    rule: 'feature-level',
    message: expect.stringContaining('feature level 7'),
  });
  expect(snapshot).not.toContain('activeFieldKey');
});
