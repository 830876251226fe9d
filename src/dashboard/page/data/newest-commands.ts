import type { CommandSummary } from '../../node/node-report.js';

/**
 * Deduplicates the commands that nodes report, preferring a copy with an error message, and sorts
 * them newest first. Rejections have a separate limit, so that other commands cannot push them out.
 */
export function newestCommands(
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
