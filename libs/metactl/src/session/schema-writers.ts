import { groupBySchema, isSameSchema, type NodeSchema } from '@metad/contract';

/** A node's reply to `schema.show`. It has only `node` if the node did not reply. */
interface SchemaReply extends NodeSchema {
  readonly schema?: string;
  /** Present if that node is much nearer to the database than the one that replies. */
  readonly nearerNode?: string;
}

const isOpen = ({ nodes = [] }: SchemaReply): boolean => nodes.length > 0;

/**
 * Returns the sorted names of one node per schema. A node that has the schema open is preferred, and
 * among those one that is near the database.
 */
export function chooseSchemaWriters(replies: readonly SchemaReply[]): string[] {
  const schemas = groupBySchema(replies.filter(isOpen));
  const writers = schemas.flatMap((members) => {
    const names = members.map(({ node }) => node).sort();
    const near = names.filter((name) => members.some(({ nearerNode }) => nearerNode === name));
    return [...near, ...names].slice(0, 1);
  });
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
