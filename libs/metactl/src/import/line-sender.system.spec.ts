import { expect, it } from '@jest/globals';
import { isMemoryProbeId, MetadError } from '@metad/contract';
import { requireValidMeta } from '../sending/send.js';
import { KindDeclarationResolver } from '../session/kind-declaration-resolver.js';
import { parseImportLine } from './import-line.js';
import { LineSender } from './line-sender.js';

async function requestOf(meta: object | undefined, own?: object) {
  const content = { namespace: 'prod', command: 'EvictTenant', data: { tenantId: 'a' }, meta: own };
  const requests = [];
  const command = async (_namespace, _command, request) => {
    requests.push(request);
    return { outcome: 'applied' };
  };
  const kinds = new KindDeclarationResolver(async () => ({}));
  const sender = new LineSender({ command }, kinds, { label: '', dryRun: false, meta });
  await sender.send(parseImportLine(1, JSON.stringify(content), 'prod'), content, [], 'first');
  return requests[0];
}

it("attributes a line to the flags' actor and reason, unless it has its own", async () => {
  const flags = { actor: 'ann', reason: 'migration' };
  const plain = await requestOf(undefined);
  expect(plain).not.toHaveProperty('meta');
  expect(await requestOf(flags)).toEqual({ ...plain, meta: flags });
  expect((await requestOf(flags, { actor: 'bob' })).meta).toEqual({ ...flags, actor: 'bob' });
});

it('names the flag whose value the server would reject', () => {
  expect(() => requireValidMeta({ actor: 'token:ci' }, '--as')).toThrow(/^--as: /);
  expect(() => requireValidMeta({ reason: 'a\nb' })).toThrow(/^--reason: must not contain/);
});

it.each([
  ['refuses a line that the partition may have forgotten', 5, 'command-id-forgotten', false],
  ['sends a line that the partition would remember', 5, 'check', true],
  ['sends a line that the earlier run has not reached', 6, 'command-id-forgotten', true],
])('a resumed import %s', async (_name, number, rule, isSent) => {
  const content = { namespace: 'prod', command: 'Credit', data: { amount: 1 } };
  const sent = [];
  const command = async (_namespace, _command, { commandId, dryRun }) => {
    if (dryRun && isMemoryProbeId(commandId))
      throw new MetadError(rule === 'check' ? 'RULE_VIOLATED' : 'OUTCOME_UNKNOWN', '', { rule });
    sent.push(commandId);
    return { outcome: 'applied' };
  };
  const resumeFrom = { lines: 2, uncertainSince: '2027-01-01T00:00:00Z', uncertainThrough: 5 };
  const options = { label: '', dryRun: false, isCumulative: true, resumeFrom };
  const line = parseImportLine(number, JSON.stringify(content), 'prod');
  const outcome = await new LineSender({ command }, null, options)
    .send(line, content, [], 'first')
    .catch(({ message }) => message);
  expect(outcome).toMatch(isSent ? 'applied' : 'no longer remembers');
  expect(sent).toHaveLength(isSent ? 1 : 0);
});

it.each([
  [true, 'applied'],
  [false, 'duplicate'],
])('if isFirstRun is %s, a resent duplicate counts as %s', async (isFirstRun, outcome) => {
  const content = { namespace: 'prod', command: 'Credit', data: { amount: 1 } };
  const command = async () => ({ outcome: 'duplicate', resent: true, brief: true });
  const sender = new LineSender({ command }, null, { label: '', dryRun: false, isFirstRun });
  const line = parseImportLine(1, JSON.stringify(content), 'prod');
  expect(await sender.send(line, content, [], 'first')).toBe(outcome);
});
