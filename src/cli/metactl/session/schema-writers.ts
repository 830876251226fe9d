/** A node's reply to `schema.show`. All fields are absent if the node did not reply. */
export interface SchemaReply {
  readonly schema?: string;
  /** Identifies the schema. Releases up to 0.5 omit it, as does a node that has not connected yet. */
  readonly id?: string;
  /** The nodes whose heartbeats this node has seen. Empty unless this node has the schema open. */
  readonly nodes?: readonly string[];
}

interface NodeSchema extends SchemaReply {
  readonly node: string;
}

const isOpen = ({ nodes = [] }: NodeSchema): boolean => nodes.length > 0;

/**
 * A list of peers proves that two nodes share a schema, but not that they do not, because it lacks
 * the nodes that have just restarted. It is needed only for nodes that report no identifier.
 */
const isSameSchema = (one: NodeSchema, other: NodeSchema): boolean =>
  (one.id !== undefined && one.id === other.id) ||
  one.nodes?.includes(other.node) === true ||
  other.nodes?.includes(one.node) === true;

/** Returns the sorted names of one node per schema, which has the schema open if any node has. */
export function chooseSchemaWriters(replies: readonly NodeSchema[]): string[] {
  let schemas: NodeSchema[][] = [];
  for (const reply of replies.filter(isOpen)) {
    const same = schemas.filter((members) => members.some((one) => isSameSchema(one, reply)));
    schemas = [...schemas.filter((members) => !same.includes(members)), [...same.flat(), reply]];
  }
  const writers = schemas.flatMap((members) =>
    members
      .map(({ node }) => node)
      .sort()
      .slice(0, 1),
  );
  const isShared = schemas.some((members) => members.length > 1);
  const covered = schemas.flat();
  for (const reply of replies.filter((one) => !isOpen(one))) {
    // Without an identifier, only the name shows which schema a node will open. A node that does
    // not reply is assumed to have its own schema only if no other nodes share one.
    const isCovered =
      covered.some((one) => isSameSchema(one, reply)) ||
      (reply.schema === undefined
        ? isShared
        : reply.id === undefined && covered.some(({ schema }) => schema === reply.schema));
    if (isCovered) continue;
    writers.push(reply.node);
    covered.push(reply);
  }
  return writers.sort();
}
