import { expect, it } from '@jest/globals';
import { parseNewKindDeclaration } from '@metad/kinds/rules';
import { PartitionMap } from '@metad/contract';
import { CliTimeoutError, NotPermitted } from '@metad/terminal/errors.js';
import { applyKind } from './apply-kind.js';
import { KindReviewer } from './kind-reviewer.js';

const disk = (max) => ({
  kind: 'disk',
  about: 'A test',
  key: ['name'],
  fields: { size: { type: 'integer', max } },
});
const plan: any = {
  source: { written: disk(5), kind: 'disk', file: 'disk.yaml' },
  planned: { kind: 'disk', outcome: 'changed', changes: [], generation: 3, checksRecords: true },
};
const declaration = parseNewKindDeclaration(disk(9), []);
const before = { state: 'ready', generation: 3, written: disk(9), declaration };
const clusterMap = { featureLevel: 7, map: PartitionMap.withEqualRanges(1).data };

/** A session that gives the replies in order, and throws those that are errors. */
function sessionWith(...replies: object[]): any {
  const [calls, notes]: [string[], string[]] = [[], []];
  const answer = async (name) => {
    calls.push(name);
    const reply = replies.shift();
    if (reply instanceof Error) throw reply;
    return reply;
  };
  const printer = { note: (text) => notes.push(text) };
  return {
    calls,
    notes,
    printer,
    kinds: { find: async () => declaration },
    admin: async (_node, _noun, verb) => (verb === 'map' ? clusterMap : answer(verb)),
    query: answer,
  };
}

it('does not submit a cancelled change again', async () => {
  const refused = { reason: 'the change was cancelled', count: 0, records: [] };
  const session = sessionWith(
    { outcome: 'changing', usesManagedFields: true },
    { ...before, generation: 5, refused },
  );
  await expect(applyKind(session, plan)).rejects.toMatchObject({
    exitCode: 4,
    message: expect.stringContaining('cancelled'),
  });
  expect(session.calls).toEqual(['apply', 'show']);
});

it('follows a change whose submission got no reply, if the change has begun', async () => {
  const lost = new CliTimeoutError();
  const changing = { ...before, state: 'changing', generation: 4 };
  const after = { ...before, generation: 5, written: disk(5) };
  expect(await applyKind(sessionWith(lost, changing, after, {}), plan)).toMatchObject({
    outcome: 'changed',
  });
  await expect(applyKind(sessionWith(lost, before), plan)).rejects.toBe(lost);
});

it('keeps waiting while nodes lag or do not answer', async () => {
  const after = { ...before, generation: 5, written: disk(5) };
  const session = sessionWith({ outcome: 'changing' }, before, new CliTimeoutError(), after, {
    silent: ['n2'],
  });
  expect(await applyKind(session, plan)).toMatchObject({ outcome: 'changed', silent: ['n2'] });
});

it.each([
  ['records', [before], { records: true as const }],
  ['change', [], { noLoosening: true as const }],
])(
  'warns if it may not check the %s, unless a flag requires that',
  async (subject, replies, flags) => {
    const denied = () => sessionWith(...replies, new NotPermitted('denied'));
    const session = denied();
    expect(await new KindReviewer(session, {}).review([plan])).toEqual([plan]);
    expect(session.notes).toEqual([
      expect.stringMatching(`^warning: the ${subject} of disk .*denied`),
    ]);
    await expect(new KindReviewer(denied(), flags).review([plan])).rejects.toThrow(NotPermitted);
  },
);

it('does not refuse a change because of a record that has been corrected since', async () => {
  const page = (size) => ({
    items: [{ kind: 'disk', namespace: 'a', id: 'x', data: { name: 'x', size } }],
  });
  const reviewer = new KindReviewer(sessionWith(before, page(9), page(5)), {});
  expect(await reviewer.review([plan])).toMatchObject([
    { planned: { records: { checked: 1, blockingCount: 0 } } },
  ]);
});

it.each([
  ['self.size >= oldSelf.size', 2],
  ['has(oldSelf.size) && self.size >= oldSelf.size', 2],
  ['!has(oldSelf.size) || self.size >= oldSelf.size', 0],
  ['self.revision > oldSelf.revision', 0],
])('warns of the records that %s keeps from being patched', async (rule, count) => {
  const fields = { size: { type: 'integer', optional: true }, revision: { type: 'integer' } };
  const was = { ...disk(9), fields };
  const checks = { first: { rule: 'self.revision != oldSelf.revision' }, grows: { rule } };
  const items = [{ name: 'x' }, { name: 'y', size: 1 }, { name: 'z' }].map((data) => ({
    kind: 'disk',
    namespace: 'a',
    id: data.name,
    data: { ...data, revision: 1 },
  }));
  const state = { ...before, written: was, declaration: parseNewKindDeclaration(was, []) };
  const session = sessionWith(state, { items });
  const source = { ...plan.source, written: { ...was, checks } };
  const [reviewed] = await new KindReviewer(session, {}).review([{ ...plan, source }]);
  const { blockingCount, unpatchable } = reviewed.planned.records;
  expect([blockingCount, unpatchable?.count ?? 0]).toEqual([0, count]);
  const warning =
    /^warning: .* 2 records of disk.*\n {2}a\/[xz]: the check grows .*\n {2}a\/[xz]: /;
  expect(session.notes.join('\n')).toMatch(count === 0 ? /^$/ : warning);
});

it.each(['created', 'changed', 'unchanged'])(
  "prints the server's warning once for a kind that is %s",
  async (outcome) => {
    const planned = { kind: 'disk', outcome, changes: [], warnings: ['no namespace is gathered'] };
    const session = sessionWith(...(outcome === 'changed' ? [before] : []), planned);
    const [reviewed] = await new KindReviewer(session, {}).review([{ ...plan, planned }]);
    await applyKind(session, reviewed);
    expect(session.notes).toEqual(['warning: no namespace is gathered']);
  },
);
