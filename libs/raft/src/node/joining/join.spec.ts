import { describe, expect, it } from '@jest/globals';
import type { Disks } from '../../storage/identity-port.js';
import { judge, NotAdmitted, type Hello } from './join.js';

const hello = (node: string, fields: Partial<Hello> = {}): Hello => ({
  node,
  cluster: 'metad',
  members: ['n1', 'n2', 'n3'],
  partitions: 8,
  identity: `disk-of-${node}`,
  hasLog: false,
  disks: null,
  forgotten: [],
  began: null,
  asOf: 0,
  ...fields,
});
const disks = { n1: 'disk-of-n1', n2: 'disk-of-n2', n3: 'disk-of-n3' };
const began = { disks, partitions: 8 };
/** What a member says of a history that goes on. */
const goingOn = (now: Disks, asOf = 9) => ({ hasLog: true, disks: now, began, asOf });

describe('a node with an empty disk', () => {
  it('begins a history when all initial members are empty and it is the first of them', () => {
    expect(judge(hello('n1'), [hello('n3'), hello('n2')])).toMatchObject({
      members: { disks },
      began: null,
    });
  });

  it('leaves that to the first, so that no two histories begin', () => {
    expect(judge(hello('n2'), [hello('n1'), hello('n3')])).toBeNull();
  });

  it('waits while one of them is silent: its disk may hold what was acknowledged', () => {
    expect(judge(hello('n1'), [hello('n2')])).toBeNull();
    expect(judge(hello('n1'), [])).toBeNull();
  });

  it('begins none that it is not an initial member of', () => {
    expect(judge(hello('n0'), [hello('n1'), hello('n2'), hello('n3')])).toBeNull();
    expect(judge(hello('n0'), [hello('n1'), hello('n2')])).toBeNull();
  });

  it('waits while a peer has a log and cannot tell yet whose it is', () => {
    expect(judge(hello('n1'), [hello('n2'), hello('n3', { hasLog: true })])).toBeNull();
  });

  it('waits under a name that belongs to another disk, however few answer', () => {
    const own = hello('n3', { identity: 'an-empty-disk' });
    expect(judge(own, [hello('n2', goingOn(disks))])).toBeNull();
    expect(judge(hello('constructor'), [hello('n2', goingOn(disks))])).toBeNull();
  });

  it('takes part where its disk belongs, and has never held anything', () => {
    const first = hello('n1', { disks, began });
    expect(judge(hello('n3'), [first, hello('n2')])).toMatchObject({
      members: { disks },
      began: null,
    });
  });

  it('takes part as a newcomer once it was admitted', () => {
    const now = { ...disks, n3: 'an-empty-disk' };
    const own = hello('n3', { identity: 'an-empty-disk' });
    const behind = hello('n1', goingOn(disks, 3));
    expect(judge(own, [behind, hello('n2', goingOn(now))])).toMatchObject({
      members: { disks: now, asOf: 9 },
      began,
    });
  });

  it('minds no other newcomer that was told of other members', () => {
    const now = { ...disks, n4: 'disk-of-n4' };
    const other = hello('n5', { members: ['n1', 'n2', 'n3', 'n5'] });
    expect(judge(hello('n4'), [other, hello('n2', goingOn(now))])).toMatchObject({
      members: { disks: now },
      began,
    });
  });

  it('waits while nobody can say how the history began', () => {
    const restarting = { ...goingOn(disks), began: null };
    expect(judge(hello('n3'), [hello('n1', restarting)])).toBeNull();
  });

  it.each([
    [{ cluster: 'other' }, 'METAD_CLUSTER is metad here and other there'],
    [{ members: ['n1', 'n2'] }, 'METAD_MEMBERS is n1,n2,n3 here and n1,n2 there'],
    [{ partitions: 16 }, 'METAD_PARTITIONS is 8 here and 16 there'],
  ])('refuses a peer that was configured otherwise, by name: %j', (fields, about) => {
    const refusal = new NotAdmitted(`n2 is configured for another cluster: ${about}`);
    expect(() => judge(hello('n1'), [hello('n2', fields)])).toThrow(refusal);
  });

  it('begins by itself when it is the only member', () => {
    expect(judge(hello('n1', { members: ['n1'] }), [])).toMatchObject({
      members: { disks: { n1: 'disk-of-n1' } },
      began: null,
    });
  });
});

describe('a node with a log', () => {
  const old = hello('n3', { hasLog: true, asOf: 5 });
  const replaced = { ...disks, n3: 'another' };

  it('is kept out when its disk was replaced, or it was removed', () => {
    expect(() => judge(old, [hello('n2', goingOn(replaced))], disks)).toThrow(/different disk/);
    const { n3: _gone, ...others } = disks;
    expect(() => judge(old, [hello('n2', goingOn(others))], disks)).toThrow(/it was removed/);
  });

  it('believes its own log rather than a peer that was away', () => {
    const late = hello('n2', goingOn({ ...disks, n3: 'before' }, 4));
    expect(judge(old, [late], disks)).toMatchObject({ members: { disks }, began: null });
  });

  it('relies on its log when nobody answers', () => {
    expect(judge(old, [], disks)).toMatchObject({ members: { disks }, began: null });
  });
});

describe('after a restore', () => {
  const of = (incarnation: string, ...former: string[]) => ({ incarnation, former });
  const old = (node: string) => hello(node, { ...goingOn(disks, 900), ...of('first') });
  const restored = hello('n1', {
    ...goingOn({ n1: 'new' }, 7),
    identity: 'new',
    ...of('second', 'first'),
  });

  it('the disks of before are kept out, however far they came', () => {
    expect(() => judge(old('n2'), [old('n3'), restored], disks)).toThrow(/restored or recovered/);
  });

  it('the new history minds none of them', () => {
    const joined = judge(restored, [old('n2'), old('n3')], { n1: 'new' });
    expect(joined).toMatchObject({ members: { disks: { n1: 'new' } }, began: null });
  });

  it('an empty disk joins the new history', () => {
    const now = { ...restored, disks: { n1: 'new', n2: 'empty' } };
    const own = hello('n2', { identity: 'empty' });
    expect(judge(own, [old('n3'), now])).toMatchObject({ members: { disks: now.disks }, began });
  });
});
