type Row = Readonly<Record<string, unknown>>;

/**
 * Adds release 0.1's fields to a node in the JSON and YAML output of metactl. `description` is
 * the node's reply to `node.describe`, which has `cluster`, `pid` and `startedAt`.
 */
export function withFirstReleaseNodeFields(node: Row, isAway: boolean, description: Row = {}): Row {
  const added = Object.entries(description).filter(([name]) => !(name in node));
  return { ...node, ...Object.fromEntries(added), lagEntries: node['lag'], away: isAway };
}

/** Adds release 0.1's fields to a partition in the JSON and YAML output of metactl. */
export const withFirstReleasePartitionFields = (partition: Row): Row => ({
  ...partition,
  commitIndex: partition['commit'],
  lagEntries: partition['lag'],
});
