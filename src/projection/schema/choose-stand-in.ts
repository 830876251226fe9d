/**
 * Chooses the node that writes a partition's rows in place of its leader. `candidates` are the
 * replicas that can write, in the same order on every node.
 *
 * A partition has no leader for a moment in every election and transfer. A slow node that took over
 * in that moment would keep the checkpoints locked for seconds, and the new leader's rows would wait.
 * The nodes that may not lead are therefore the last choice.
 */
export const chooseStandIn = (
  candidates: readonly string[],
  nodes: { mayLead(node: string): boolean },
): string | undefined => candidates.find((node) => nodes.mayLead(node)) ?? candidates[0];
