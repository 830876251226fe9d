import type { NodeName } from '@metad/foundation';
import { nextMembershipStep } from '../../core/index.js';
import type { MembershipChangeStep, DesiredReplicaSet } from '../../core/index.js';
import type { Transport } from '../../transport/transport-port.js';
import type { NodeLimits } from '../node-options.js';
import type { PeerLinks } from '../peer/peer-links.js';
import { queryReplicaStatus } from './inquire.js';
import type { Partition } from './partition.js';

/**
 * Returns the next membership change for a partition that this node leads. A learner is promoted to
 * voter only after it confirms that it has finished its initial recovery. A voter that restarts
 * during recovery cannot vote while another member is down, which could cost the partition its
 * quorum.
 */
export async function planMembershipStep(
  wanted: DesiredReplicaSet,
  partition: Partition,
  peers: PeerLinks,
  transport: Transport,
  limits: NodeLimits,
): Promise<MembershipChangeStep> {
  // A distant learner always lags by the entries of a round trip, however well it keeps up.
  const lateMax = Math.max(limits.lateEntriesMax, (partition.load * limits.electionMs) / 2_000);
  const stepWhere = (isWhole: (node: NodeName) => boolean): MembershipChangeStep => {
    const { confInForce, progress, commit } = partition.replica.status();
    return nextMembershipStep(confInForce, wanted, {
      isDown: (node) => peers.isDown(node),
      isReady: (node) => {
        if (node === partition.leader) return true;
        const { recentActive = false, match = 0 } = progress.get(node) ?? {};
        const isHere = recentActive && match > 0 && peers.isAlive(node);
        const isNear = match + lateMax >= commit;
        return isHere && isNear && (confInForce.voters.includes(node) || isWhole(node));
      },
    });
  };
  const step = stepWhere(() => true);
  const steps = step.kind === 'change' ? step.change.steps : [];
  const promoted = steps.filter(({ action }) => action === 'addVoter').map(({ node }) => node);
  if (promoted.length === 0) return step;
  const answers = await Promise.all(
    promoted.map((node) => queryReplicaStatus(transport, node, partition.id)),
  );
  const whole = promoted.filter((_node, at) => answers[at]?.isDamaged === false);
  return stepWhere((node) => whole.includes(node));
}
