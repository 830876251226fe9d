import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3 });
});
afterAll(() => cluster.close());

/** A lower `max` is stricter, so its change is pending until the records have been checked. */
const declare = (kind, plural?, max = 10) => ({
  kind,
  about: 'A test',
  key: ['name'],
  fields: { size: { type: 'integer', max } },
  ...(plural && { plural }),
});
const apply = (node, written, dryRun = false) =>
  cluster.admin(node, 'kind.apply', { written, dryRun });
const show = (kind) => cluster.admin('_any', 'kind.show', { kind });

it('accepts only one of two concurrent changes that need the same name', async () => {
  for (const round of ['a', 'b', 'c']) {
    const kinds = [`left-${round}`, `right-${round}`];
    for (const kind of kinds) await apply('_any', declare(kind));
    const replies = await Promise.all(
      kinds.map((kind, at) => apply(`n${at + 1}`, declare(kind, `sides-${round}`, 5))),
    );
    expect(replies.flatMap(({ error }) => error ?? [])).toMatchObject([
      { code: 'INVALID_ARGUMENT', message: expect.stringContaining('needs the name ListSides') },
    ]);
  }
});

it('keeps the name of a pending change for it under a new leader', async () => {
  let kind, plural;
  let attempts = 0;
  // A pause of the writes holds the change, unless its check has already ended.
  await eventually('a change is held', async () => {
    attempts += 1;
    [kind, plural] = [`person${attempts}`, `people${attempts}`];
    await cluster.admin('_any', 'cluster.resume-writes');
    await apply('_any', declare(kind));
    const written = declare(kind, plural, 5);
    const leader = (await cluster.partitions('n1'))[0].leader;
    await cluster.admin(leader, 'kind.change', { type: 'ApplyKind', written });
    await cluster.admin('_any', 'cluster.pause-writes');
    return (await show(kind)).state === 'changing';
  });
  const { leader } = (await cluster.partitions('n1'))[0];
  await cluster.kill(leader);

  for (const dryRun of [true, false]) {
    const { error } = await apply('_any', declare('human', plural), dryRun);
    expect(error?.message).toContain(`which a pending change to kind ${kind} needs too`);
  }
  await cluster.start(leader);
  await cluster.admin('_any', 'cluster.resume-writes');
  await eventually('the change has ended', async () => (await show(kind)).state === 'ready');
  expect((await show(kind)).declaration.plural).toBe(plural);
});
