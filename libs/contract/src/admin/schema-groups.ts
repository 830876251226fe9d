/** What a node reports about the PostgreSQL schema that it uses. */
export interface NodeSchema {
  readonly node: string;
  /** Identifies the schema. A node that has not connected yet omits it. */
  readonly id?: string | undefined;
  /** The nodes whose heartbeats this node has seen. Empty unless this node has the schema open. */
  readonly nodes?: readonly string[];
}

/**
 * Returns true if two nodes are known to use the same schema. The lists of peers are needed only for
 * nodes that report no identifier. They are not enough, because they lack a node that has just restarted.
 */
export const isSameSchema = (one: NodeSchema, other: NodeSchema): boolean =>
  (one.id !== undefined && one.id === other.id) ||
  one.nodes?.includes(other.node) === true ||
  other.nodes?.includes(one.node) === true;

/** Returns one group of reports per schema. Groups and their members keep the order of `reports`. */
export function groupBySchema<Report extends NodeSchema>(reports: readonly Report[]): Report[][] {
  const ungrouped = new Set(reports);
  const groups: Report[][] = [];
  for (const first of ungrouped) {
    // The loop also visits the members that it adds, because a third node may connect two others.
    const members = new Set([first]);
    for (const member of members) {
      ungrouped.delete(member);
      for (const other of ungrouped) if (isSameSchema(member, other)) members.add(other);
    }
    groups.push(reports.filter((report) => members.has(report)));
  }
  return groups;
}
