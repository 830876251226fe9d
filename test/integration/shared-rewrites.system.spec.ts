import { beforeEach, expect, it } from '@jest/globals';
import { createEvent } from '@metad/eventsourcing';
import { validateCommand } from '@metad/kinds/rules';
import { ChangingSites, text } from '../fixtures/changing-constraints.js';

const renamed = {
  fields: { domain: { ...text, from: 'self.host' }, host: { ...text, from: 'self.domain' } },
};
let sites: ChangingSites;
let firstEntry: number;

const rewrites = () =>
  sites.log.applied.slice(firstEntry).filter(({ changes }) => changes.length > 0);
const sizes = () => rewrites().map(({ changes }) => changes.length);
const hosts = () => sites.recordsOf('site').filter(({ value }) => 'host' in value).length;

async function fill(level: number, count: number, options = {}, namespaces = ['prod']) {
  sites.useLevel(level);
  sites.declare({ fields: { domain: text }, ...options });
  const values = Object.fromEntries(Array.from({ length: count }, (_, n) => [`s${n}`, `d${n}`]));
  for (const namespace of namespaces) await sites.put(values, 'domain', namespace);
  firstEntry = sites.log.applied.length;
}

/** Passes the check of a change, so that its rewrite is the pending step. */
async function beginRewrite(options: object) {
  sites.declare(options);
  await sites.finishStep();
}

beforeEach(() => void (sites = new ChangingSites()));

it('reports the same changes as with an entry for each record', async () => {
  const reported = async (level: number) => {
    sites = new ChangingSites();
    await fill(level, 100, { reconciled: true }, ['prod', 'staging']);
    expect(await sites.change({ ...renamed, reconciled: true })).toEqual([]);
    return rewrites()
      .flatMap(({ command, commandId, actor, reason, changes }) =>
        changes.map(({ type, namespace, key, data, before }) => {
          const cause = [command, commandId.slice(0, 15), actor, reason];
          return JSON.stringify([...cause, type, namespace, key, data, before.value]);
        }),
      )
      .sort();
  };
  const alone = await reported(8);
  expect(sizes()).toEqual(Array(200).fill(1));
  expect(await reported(9)).toEqual(alone);
  expect(sizes()).toEqual([64, 36, 64, 36]);
  expect(sites.log.replay().digest()).toEqual(sites.log.machine.digest());
  expect((await sites.log.restored()).digest()).toEqual(sites.log.machine.digest());
});

it('gives each rewrite a command id of its own, which marks it as a rewrite', async () => {
  await fill(9, 100);
  await sites.change(renamed);
  const ids = rewrites().flatMap((entry) =>
    entry.changes.map((change) => createEvent(change, entry).commandId),
  );
  expect([sizes(), new Set(ids).size]).toEqual([[64, 36], 100]);
  for (const id of ids) expect(id).toMatch(/^6d657461-6400-8[\da-f]{3}-[\da-f]{4}-[\da-f]{12}$/);
  expect([ids[0], ids[64]]).toEqual(rewrites().map(({ commandId }) => commandId));
});

it('rewrites records that each grow by a large default', async () => {
  await fill(9, 64);
  const notes = { type: 'text', maxLength: 4_000, default: 'n'.repeat(4_000) };
  expect(await sites.change({ fields: { ...renamed.fields, notes } })).toEqual([]);
  expect(sites.recordsOf('site').map(({ value }) => value.notes)).toEqual(
    Array(64).fill(notes.default),
  );
  expect((await sites.log.restored()).digest()).toEqual(sites.log.machine.digest());
});

it('shares entries if the kind has a unique value that the rewrite keeps', async () => {
  const unique = { uniqueInNamespace: ['domain'] };
  await fill(9, 10, unique);
  expect(await sites.change({ ...renamed, ...unique })).toEqual([]);
  expect([sizes(), hosts()]).toEqual([[10], 10]);
});

it('rejects a shared entry that would release unique values, and rewrites each record alone', async () => {
  await fill(9, 3, { uniqueInNamespace: ['domain'] });
  await beginRewrite({ fields: {}, dropped: ['domain'] });
  await sites.finishStep();
  const ofSites = rewrites().filter(({ changes }) => changes[0].kind === 'site');
  expect(ofSites.map(({ command, changes }) => [command, changes.length])).toEqual(
    Array(3).fill(['PatchSite', 1]),
  );
  expect([sites.recordsOf('_unique'), sites.log.machine.transactions.openPartCount]).toEqual([
    [],
    0,
  ]);
});

it('rewrites the other records if one is deleted before their entry', async () => {
  await fill(9, 4);
  await beginRewrite(renamed);
  const execute = sites.driver.execute.bind(sites.driver);
  sites.driver.execute = (driven) => {
    if (driven.command === '_Rewrite') sites.log.send('DeleteSite', { name: 's1' });
    return execute(driven);
  };
  await sites.finishStep();
  expect([sizes(), hosts(), sites.kind.next]).toEqual([[1, 1, 1, 1], 3, undefined]);
});

it('leaves a locked record out of the shared entry, and rewrites it once it is free', async () => {
  await fill(9, 4);
  await beginRewrite(renamed);
  const part = sites.log.prepare({ command: 'DeleteSite', data: { name: 's1' } });
  const finished = sites.finishStep();
  while (hosts() < 3) await new Promise(setImmediate);
  expect(sizes()).toEqual([3]);
  sites.log.abortPart(part);
  await finished;
  expect([sizes(), hosts()]).toEqual([[3, 1], 4]);
});

it('accepts the command neither from a client nor below level 9', async () => {
  await fill(8, 2);
  const data = { command: 'PatchSite', keys: [{ name: 's0' }] };
  const request = { commandId: sites.log.freshId(), data };
  expect(() =>
    validateCommand(sites.log.machine.kinds.registry, 'prod', '_Rewrite', request, () => 1),
  ).toThrow(expect.objectContaining({ code: 'UNKNOWN_COMMAND' }));
  expect(sites.log.send('_Rewrite', data).outcome.rejection.code).toBe('UNKNOWN_COMMAND');
});
