import { expect, it } from '@jest/globals';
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
