import type { CommandSummary } from '@metad/contract/node-report';

/**
 * Merges the recent commands that all nodes report into one list, newest first. If several nodes
 * report the same command, a copy with an error message is preferred. Rejected and successful
 * commands have separate limits, so that rejections stay visible when many commands succeed.
 */
export function mergeRecentCommands(
  told: readonly CommandSummary[],
  othersMax: number,
  refusalsMax: number,
): CommandSummary[] {
  const facts = new Map<string, CommandSummary>();
  for (const fact of told) {
    if (!facts.get(fact.key)?.message) facts.set(fact.key, fact);
  }
  let [others, refused] = [0, 0];
  return [...facts.values()]
    .sort((a, b) => b.at - a.at || (a.key < b.key ? 1 : -1))
    .filter(({ outcome }) =>
      outcome === 'refused' ? (refused += 1) <= refusalsMax : (others += 1) <= othersMax,
    );
}
