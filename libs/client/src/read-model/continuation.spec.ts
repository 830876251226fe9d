import { describe, expect, it } from '@jest/globals';
import { continueRow, findMissedErasures, planContinuation } from './continuation.js';
import { recordBatch } from './feed-row.js';
import { createFeedRow } from './model-state.js';
import { receivedBy, withCheckpoint } from './received.js';

const day = (number) => `2027-01-0${number}T00:00:00.000Z`;

/** Tables at index 20 of two partitions, whose last events were at 10 on day 1, and at 15 on day 2. */
function liveRow(received = {}, checkpoint = 'm1.old.1.20,2.20') {
  const [indexes, times] = [
    { 1: 10, 2: 15 },
    { 1: day(1), 2: day(2) },
  ];
  return {
    ...createFeedRow(),
    checkpoint,
    received: { checkpoint, indexes, times, hasErasures: false, ...received },
  };
}

const restore = (first, second) => ({
  time: day(5),
  lastIndexes: [0, first, second],
  startIndexes: [0, first + 2, second + 2],
});

const layout = (changes = {}) => ({
  ...restore(25, 25),
  startIndexes: [0, 40, 50],
  layoutChange: {
    erasureIndexes: [0, 0, 0],
    namespaceErasureIndexes: [],
    transcript: { changeIndexes: [0, 18, 20], historyIndexes: [0, 35, 50] },
    ...changes,
  },
});

function plan(restores, { live = liveRow(), first = {} } = {}) {
  const extent = { horizonIndex: 0, horizonTime: day(7), endIndex: 99, namespaceErasureIndex: 0 };
  const partitions = [
    { ...extent, partition: 1, ...first },
    { ...extent, partition: 2 },
  ];
  return planContinuation(live, live.checkpoint, {
    incarnation: 'new',
    time: day(9),
    restores,
    partitions,
  });
}

const gap = (since, until, hasLostEvents) => ({ since, until, hasLostEvents });

describe('after restores', () => {
  it.each([
    ['behind the backup', [restore(30, 30)], '1.20,2.20'],
    ['past the backup, with idle entries only', [restore(10, 30)], '1.10,2.20'],
    ['past each of two backups', [restore(12, 30), restore(40, 15)], '1.12,2.15'],
  ])('tables %s continue without a gap', (_, restores, indexes) => {
    expect(plan(restores)).toMatchObject({ position: `m1.new.${indexes}`, gap: null });
  });

  it('only a partition that has lost an event continues after the marker', () => {
    expect(plan([restore(12, 14)])).toMatchObject({
      position: 'm1.new.1.12,2.16',
      gap: gap(day(2), day(5), true),
    });
  });

  it('a later restore does not hide the loss of an earlier one', () => {
    expect(plan([restore(9, 30), restore(50, 50)])).toMatchObject({
      position: 'm1.new.1.11,2.20',
      gap: gap(day(1), day(5), true),
    });
  });

  it('the checkpoint stands in for indexes that were written with another one', () => {
    const live = liveRow({ checkpoint: 'm1.old.1.10,2.15' });
    expect(plan([restore(19, 20)], { live }).gap).toMatchObject({ hasLostEvents: true });
    expect(plan([restore(20, 20)], { live }).gap).toBeNull();
  });

  it('an abandoned incarnation continues after the first later restore', () => {
    expect(plan([{ ...restore(30, 30), lastIndexes: null }, restore(60, 60)])).toMatchObject({
      position: 'm1.new.1.32,2.32',
      gap: gap(null, day(5), true),
    });
  });

  it('the indexes of an abandoned incarnation hide no erasure', () => {
    const first = { namespaceErasureIndex: 5 };
    const abandoned = { ...restore(30, 30), lastIndexes: null };
    const relaid = {
      ...layout({ erasureIndexes: [0, 0, 0, 5], namespaceErasureIndexes: [0, 0, 0, 5] }),
      lastIndexes: null,
    };
    for (const found of [plan([abandoned], { first }), plan(null, { first }), plan([relaid])])
      expect(found).toMatchObject({ isErasedInGap: true, gap: { since: null } });
  });

  it('an unrelated cluster is continued at its end', () => {
    expect(plan(null)).toMatchObject({
      position: 'm1.new.1.99,2.99',
      gap: gap(null, day(9), true),
    });
  });
});

describe('a horizon', () => {
  it('leaves a gap only if it is after the translated checkpoint', () => {
    expect(plan([restore(12, 30)], { first: { horizonIndex: 12 } }).gap).toBeNull();
    expect(plan([restore(12, 30)], { first: { horizonIndex: 13 } })).toMatchObject({
      position: 'm1.new.1.13,2.20',
      gap: gap(day(1), day(7), false),
    });
  });

  it.each([
    [20, false],
    [21, true],
    [30, true],
    [31, false],
  ])(
    'at 30 hides an erasure of the namespace at %i: %s',
    (namespaceErasureIndex, isErasedInGap) => {
      expect(plan([], { first: { horizonIndex: 30, namespaceErasureIndex } })).toMatchObject({
        isErasedInGap,
      });
    },
  );
});

describe('after a change of the layout', () => {
  it('tables that have every change continue before the events of the restore', () => {
    expect(plan([layout()])).toMatchObject({
      position: 'm1.new.1.35,2.50',
      gap: null,
      hasOmittedEvents: false,
    });
  });

  it('a gathered namespace is judged by its own partition', () => {
    const transcript = { changeIndexes: [0, 18, 25], historyIndexes: [0, 35, 50] };
    expect(plan([layout({ transcript })], { live: liveRow({}, 'm1.old.1.20') }).gap).toBeNull();
  });

  it.each([
    [
      'are behind',
      [layout({ transcript: { changeIndexes: [0, 21, 20], historyIndexes: [0, 35, 50] } })],
      false,
    ],
    ['have no transcript', [layout({ transcript: undefined })], false],
    ['have a lost event', [{ ...layout(), lastIndexes: [0, 9, 25] }], true],
    ['went back in an earlier restore', [restore(17, 30), layout()], false],
  ])('tables that %s resume at the start of the new logs', (_, restores, hasLostEvents) => {
    expect(plan(restores)).toMatchObject({
      position: 'm1.new.1.40,2.50',
      gap: gap(day(1), day(5), hasLostEvents),
    });
  });

  it('a further restore is judged in the new logs', () => {
    expect(plan([layout(), restore(41, 51)])).toMatchObject({
      position: 'm1.new.1.35,2.50',
      gap: null,
    });
  });

  it.each([
    ['have received an erasure', 5, true, true],
    ['may have missed an erasure', 21, false, true],
    ['were not concerned by any erasure', 5, false, false],
  ])('notes omitted events for tables that %s', (_, erasure, hasErasures, hasOmittedEvents) => {
    const live = liveRow({ hasErasures });
    expect(plan([layout({ erasureIndexes: [0, erasure, 0] })], { live })).toMatchObject({
      hasOmittedEvents,
    });
  });

  it.each([
    [20, false],
    [21, true],
  ])('an erasure of the namespace at %i was missed: %s', (index, isErasedInGap) => {
    expect(plan([layout({ namespaceErasureIndexes: [0, index, 0] })])).toMatchObject({
      isErasedInGap,
    });
  });
});

describe("a feed's row", () => {
  it('records events and erasures, but not idle entries', () => {
    const erasure = { event: 'erasure', kind: 'disk', position: 'm1.old.2.22', time: day(3) };
    const row = withCheckpoint(recordBatch(liveRow(), [erasure]), 'm1.old.1.20,2.22');
    expect(receivedBy(withCheckpoint(row, 'm1.old.1.30,2.30'))).toMatchObject({
      indexes: { 1: 10, 2: 22 },
      times: { 1: day(1), 2: day(3) },
      hasErasures: true,
    });
  });

  it('keeps the checkpoint that an instance of 0.9 has reached as its indexes', () => {
    const row = withCheckpoint(
      { ...liveRow(), checkpoint: 'm1.old.1.25,2.20' },
      'm1.old.1.30,2.30',
    );
    expect(receivedBy(row)).toMatchObject({ indexes: { 1: 25, 2: 20 }, hasErasures: true });
  });

  it('keeps an earlier gap when it continues or resumes again', () => {
    const resumed = continueRow(liveRow(), plan([restore(12, 14)]), 'second');
    expect(continueRow(resumed, plan([restore(30, 30)]), 'third').gap).toEqual(resumed.gap);
    const trimmed = plan([], { first: { horizonIndex: 30 } });
    expect(continueRow(resumed, trimmed, 'third').gap).toMatchObject(gap(day(1), day(7), true));
  });
});

it('finds the namespaces whose erasure a change of the layout or a trim has hidden', () => {
  const live = liveRow();
  const extent = { horizonTime: day(7), endIndex: 99, namespaceErasureIndex: 0 };
  const lineage = {
    incarnation: 'new',
    time: day(9),
    restores: [layout()],
    partitions: [{ ...extent, partition: 1, horizonIndex: 60 }],
  };
  const erased = [
    { namespace: 'received', indexes: {}, formerIndexes: [[0, 20, 0]] },
    { namespace: 'omitted', indexes: {}, formerIndexes: [[0, 21, 0]] },
    { namespace: 'trimmed', indexes: { 1: 60 }, formerIndexes: [[]] },
    { namespace: 'ahead', indexes: { 1: 61 }, formerIndexes: [[]] },
  ];
  const find = (known) => findMissedErasures(live, live.checkpoint, known, erased);
  expect(find(lineage)).toEqual(['omitted', 'trimmed']);
  expect(find({ ...lineage, restores: null })).toEqual(['trimmed', 'ahead']);
});
