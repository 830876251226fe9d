import { beforeEach, describe, expect, it } from '@jest/globals';
import { declaredBucketsOf } from './bucket-rules.js';
import { decideSystemCommand } from './system-rules.js';

let state;

/** Applies a command, and returns the rule that rejects it, if any. */
function decide(command) {
  const decision = decideSystemCommand(state, command);
  state = decision.state ?? state;
  return decision.refusal?.rule;
}

function begin(featureLevel: number): void {
  state = null;
  const began = { disks: { n1: 'a' }, partitions: 4 };
  decide({ type: 'InitCluster', clusterId: 'metad', incarnation: 'aa', began, featureLevel });
}

const set = (name: string, kindsGeneration = 0) =>
  decide({ type: 'SetBucket', bucket: { name, namespace: 'prod', kind: 'site' }, kindsGeneration });

beforeEach(() => begin(7));

describe('the declaration of a bucket', () => {
  it('needs feature level 7', () => {
    begin(6);
    expect([set('a'), state.buckets]).toEqual(['feature-level', undefined]);
  });

  it('changes nothing when it is set or removed a second time', () => {
    set('b');
    set('a');
    set('b');
    expect(state.buckets).toMatchObject({ revision: 2, items: [{ name: 'a' }, { name: 'b' }] });
    for (const name of ['a', 'a']) decide({ type: 'RemoveBucket', name });
    expect(state.buckets).toMatchObject({ revision: 3, items: [{ name: 'b' }] });
  });

  it('is one of at most 32, which can still be replaced', () => {
    for (let count = 0; count < 32; count += 1) expect(set(`b${count}`)).toBeUndefined();
    expect([set('another'), set('b0')]).toEqual(['few-buckets', undefined]);
  });

  it('excludes a change to the kinds that was validated at the same time, in either order', () => {
    const step = { generation: 1, changed: [], removed: [] };
    set('a');
    expect(decide({ type: 'ChangeKinds', from: 0, step })).toBe('kinds-move-on');
    expect(decide({ type: 'ChangeKinds', from: 0, step, bucketsRevision: 1 })).toBeUndefined();
    expect([set('b', 0), set('b', 1)]).toEqual(['kinds-move-on', undefined]);
  });

  it.each([
    ['a restore', {}],
    ['a restore as a copy', { clusterId: 'drill' }],
    ['a change of the layout', { layout: { partitions: 2, gathered: { prod: true } } }],
  ])('keeps its incarnation in %s, until it is set again', (_, options) => {
    set('a');
    const restore = { from: 'aa', incarnation: 'bb', clusterId: 'metad', featureLevel: 7 };
    decide({ type: 'BeginIncarnation', ...restore, disks: { n1: 'b' }, expected: [], ...options });
    expect(declaredBucketsOf(state).items).toMatchObject([{ name: 'a', incarnation: 'aa' }]);
    set('a');
    expect(declaredBucketsOf(state).items).toMatchObject([{ name: 'a', incarnation: 'bb' }]);
  });
});
