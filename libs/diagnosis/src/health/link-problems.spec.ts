import { describe, expect, it } from '@jest/globals';
import { findCutLinks, findDistantLeaders } from './link-problems.js';

/** `links` has the round trip to each peer, null if the peer is down, or `cut`. */
const reportOf = (node: string, links: Record<string, number | null | 'cut'>, facts = {}) => ({
  node,
  facts: {
    state: 'serving',
    slowness: null,
    leaderZones: null,
    links: Object.entries(links).map(([peer, ms]) => ({
      peer,
      isCut: ms === 'cut',
      roundTripMs: ms === 'cut' ? null : ms,
    })),
    ...facts,
  },
});

it('names a cut link once, also if only one end reports it', () => {
  const n1 = reportOf('n1', { n2: 1, n3: 'cut', n4: null });
  const n3 = reportOf('n3', { n1: 'cut', n2: 1, n4: null });
  for (const reports of [[n1, n3], [n3]]) {
    expect(findCutLinks(reports)).toEqual(['the link between n1 and n3 is cut']);
  }
});

describe('the warning about a distant leader', () => {
  const zones = (closeMs: number, farMs: number, facts = {}) => [
    reportOf('n1', { n2: closeMs, n3: farMs }, facts),
    reportOf('n2', { n1: closeMs, n3: farMs }, facts),
    reportOf('n3', { n1: farMs, n2: farMs }),
  ];
  const ledBy = (...leaders: (string | null)[]) =>
    leaders.map((leader) => ({ leader, voters: ['n1', 'n2', 'n3'] }));

  it('names the leader once, with a closer node and the remedy', () => {
    expect(findDistantLeaders(zones(2, 150), ledBy('n1', 'n3', 'n3', null))).toEqual([
      'n3 leads although it is 150 ms from a majority and n1 only 2 ms: name the close zones in METAD_LEADER_ZONES',
    ]);
  });

  it.each([
    ['a close node leads', zones(2, 150), 'n1'],
    ['all nodes are far apart', zones(80, 150), 'n3'],
    ['all nodes are close', zones(0, 9), 'n3'],
    ['the zones of the leaders are set', zones(2, 150, { leaderZones: ['c'] }), 'n3'],
    ['the close nodes are drained', zones(2, 150, { state: 'drained' }), 'n3'],
    ['the close nodes report no round trips', zones(2, 150, { links: [] }), 'n3'],
  ])('is absent if %s', (_, reports, leader) => {
    expect(findDistantLeaders(reports, ledBy(leader))).toEqual([]);
  });

  it("counts only the partition's voters", () => {
    const reports = [
      reportOf('n1', { n2: 2, n3: 150, n4: 150 }),
      reportOf('n2', { n1: 2, n3: 150, n4: 150 }),
      reportOf('n3', { n1: 150, n2: 150, n4: 2 }),
    ];
    expect(findDistantLeaders(reports, ledBy('n3'))).toHaveLength(1);
    expect(findDistantLeaders(reports, [{ leader: 'n3', voters: ['n1', 'n3', 'n4'] }])).toEqual([]);
  });
});
