import type { NodeReport } from '@metad/contract/node-report';
import type { PartitionView } from '@metad/contract/status';

/** A leader is distant if it needs this many times as long as another voter to reach a majority. */
const distantRatio = 4;
/** A smaller difference is not worth a warning. */
const differenceMsMin = 20;

/** Names each cut link once. The report of one end is enough, because the other may be out of reach. */
export function findCutLinks(reports: readonly NodeReport[]): string[] {
  const pairs = reports.flatMap(({ node, facts }) =>
    facts.links.filter(({ isCut }) => isCut).map(({ peer }) => [node, peer].sort().join(' and ')),
  );
  return [...new Set(pairs)].sort().map((pair) => `the link between ${pair} is cut`);
}

/** Returns the round trip within which a node reaches a majority of `voters`, if it is known. */
function majorityRoundTripMs({ facts }: NodeReport, voters: readonly string[]): number | undefined {
  const times = facts.links.flatMap(({ peer, roundTripMs }) =>
    voters.includes(peer) && roundTripMs !== null ? [roundTripMs] : [],
  );
  return [0, ...times.sort((a, b) => a - b)][voters.length >> 1];
}

/**
 * Describes the leaders that are much farther from a majority than a voter that could lead instead.
 * There are none if the operator has chosen the zones of the leaders.
 */
export function findDistantLeaders(
  reports: readonly NodeReport[],
  partitions: readonly Pick<PartitionView, 'leader' | 'voters'>[],
): string[] {
  if (reports.some(({ facts }) => facts.leaderZones !== null)) return [];
  const able = reports.filter(({ facts }) => facts.state === 'serving' && facts.slowness === null);
  const warnings = new Map<string, string>();
  for (const { leader, voters } of partitions) {
    const report = reports.find(({ node }) => node === leader);
    if (report === undefined || warnings.has(report.node)) continue;
    const leaderMs = majorityRoundTripMs(report, voters);
    const [closest] = able
      .filter(({ node }) => voters.includes(node))
      .map((voter) => ({ node: voter.node, ms: majorityRoundTripMs(voter, voters) ?? Infinity }))
      .sort((a, b) => a.ms - b.ms);
    if (leaderMs === undefined || closest === undefined) continue;
    if (leaderMs < Math.max(distantRatio * closest.ms, closest.ms + differenceMsMin)) continue;
    warnings.set(
      report.node,
      `${report.node} leads although it is ${leaderMs} ms from a majority and ${closest.node} only ${closest.ms} ms: ` +
        'name the close zones in METAD_LEADER_ZONES',
    );
  }
  return [...warnings.values()];
}
