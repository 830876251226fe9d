import type { AppliedKind } from '@metad/kinds/rules';
import type { PeerAdminClient } from '../../transport/nats/peer-admin-client.js';

/** The reply to the peer operation `projection.pending-table`. */
export interface PendingTableStatus {
  readonly isBuilding: boolean;
}

/**
 * Returns false while a member builds the table that a kind's pending change needs. If the change
 * took effect earlier, the old table would stop at the first record with a computed value. A member
 * that does not reply, or cannot build the table now, is not waited for.
 */
export async function arePendingTablesReady(
  peers: Pick<PeerAdminClient, 'askOrNull'>,
  members: readonly string[],
  { kind, generation }: Pick<AppliedKind, 'kind' | 'generation'>,
): Promise<boolean> {
  const body = { kind, generation };
  const replies = await Promise.all(
    members.map((node) =>
      peers.askOrNull<PendingTableStatus>(node, 'projection', 'pending-table', body),
    ),
  );
  return replies.every((reply) => reply?.isBuilding !== true);
}
