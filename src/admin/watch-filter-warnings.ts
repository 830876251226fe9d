import { isJsonEqual } from '@metad/eventsourcing';
import { fieldAtPath, fieldPaths, type KindDeclaration } from '@metad/kinds';
import type { ActiveKinds } from '@metad/kinds/rules';
import type { PeerAdminClient } from '../transport/nats/peer-admin-client.js';

/** Maximum wait for a node, on which a change to a kind must not depend. */
const replyMsMax = 1_000;
/** Maximum number of groups in a reply and in the warnings. The remaining watches form one more group. */
const groupsMax = 20;

/** The open watches of a namespace whose filters a new declaration rejects for the same reason. */
export interface AffectedWatches {
  /** Null for the watches beyond `groupsMax`, which have various reasons. */
  readonly namespace: string | null;
  readonly reason: string;
  /** See `FilterRejection`. */
  readonly hasLostField: boolean;
  readonly count: number;
}

export interface AffectedWatchesReply {
  readonly items: readonly AffectedWatches[];
}

/** Merges equal groups. Those whose watches would stop come first. */
export function groupAffectedWatches(items: readonly AffectedWatches[]): AffectedWatches[] {
  const byKey = new Map<string, AffectedWatches>();
  for (const item of items) {
    const key = `${item.hasLostField ? 0 : 1} ${item.namespace} ${item.reason}`;
    byKey.set(key, { ...item, count: item.count + (byKey.get(key)?.count ?? 0) });
  }
  const groups = [...byKey].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, group]) => group);
  const listed = groups.filter(({ namespace }) => namespace !== null).slice(0, groupsMax);
  const others = groups.filter((group) => !listed.includes(group));
  if (others.length === 0) return listed;
  const count = others.reduce((sum, group) => sum + group.count, 0);
  return [...listed, { namespace: null, reason: '', hasLostField: false, count }];
}

/** Asks all nodes for the open watches whose filters a change makes invalid, and returns warnings. */
export async function findWatchFilterWarnings(
  peers: Pick<PeerAdminClient, 'askOrNull'>,
  directory: { members(): readonly string[] },
  kinds: ActiveKinds,
  after: KindDeclaration | undefined,
): Promise<readonly string[]> {
  const before = after && kinds.registry.kind(after.kind)?.declaration;
  if (before === undefined || after === undefined || isJsonEqual(before, after)) return [];
  const nodes = directory.members();
  const request = { declaration: after };
  const replies = await Promise.all(
    nodes.map((node) =>
      peers.askOrNull<AffectedWatchesReply>(node, 'kind', 'watches', request, replyMsMax),
    ),
  );
  const groups = groupAffectedWatches(replies.flatMap((reply) => reply?.items ?? []));
  const warnings = groups.map((group) => describeAffectedWatches(after.kind, group));
  const silent = nodes.filter((_node, at) => replies[at] === null);
  const removed = fieldPaths(before).flatMap(([path]) => (fieldAtPath(after, path) ? [] : [path]));
  if (silent.length === 0 || removed.length === 0) return warnings;
  return [
    ...warnings,
    `the watches on ${silent.join(', ')} were not checked for filters on ${removed.join(', ')} of ${after.kind}`,
  ];
}

function describeAffectedWatches(kind: string, group: AffectedWatches): string {
  const { namespace, reason, hasLostField, count } = group;
  const watches = count === 1 ? 'watch or cache' : 'watches or caches';
  if (namespace === null) return `the change affects ${count} more open ${watches} of ${kind}`;
  const effect = hasLostField ? 'will stop receiving changes' : 'will fail to reopen';
  return `${count} open ${watches} of ${kind} in ${namespace} ${effect}: ${reason}`;
}
