import {
  DirectoryError,
  FileDiskIdentity,
  readPartitionFromDisk,
  replayLog,
  type DirectoryVerificationResult,
  type StoredPartition,
} from '@metad/raft';
import { SYSTEM_PARTITION } from '@metad/contract';
import { SystemStateMachine, UnreadableEntry } from '@metad/state-machine';

/**
 * Result of verifying a node's data directory. It covers the log and the `identity` file, which
 * holds the directory's unique id.
 */
export interface DataDirectoryReport extends DirectoryVerificationResult {
  readonly identity: 'sound' | 'missing' | 'damaged' | 'mismatched';
  /**
   * Data directory id that the cluster has registered for this node, as read from the local copy of
   * the system partition. Null if it cannot be determined.
   */
  readonly registered: string | null;
  /** Error code with which the node would fail to start, or null if it would start. */
  readonly refused: DirectoryError['code'] | null;
  readonly reason: string | null;
}

/**
 * Checks that the unique id in a data directory's `identity` file matches the id that the cluster
 * has registered for the node. The registered id is read from the directory's own copy of the
 * system partition.
 */
export async function verifyDataDirectoryIdentity(
  verdict: DirectoryVerificationResult,
  directory: string,
): Promise<DataDirectoryReport> {
  const { heldBy } = verdict;
  // Skip reading the registered id from the log if a running process has locked the data directory,
  // because that process may be writing to the log.
  const registered = heldBy === null ? await readRegisteredId(directory, verdict.node) : null;
  const { identity, fault } = checkIdentityFile(directory, registered);
  const refused = fault?.code ?? null;
  const whole = { ...verdict, identity, registered, refused, reason: fault?.message ?? null };
  if (identity === 'sound') return whole;
  const { found, does } = CONSEQUENCES[identity];
  const advice = identityRestoreAdvice(directory, registered);
  return {
    ...whole,
    sound: false,
    findings: [...verdict.findings, `${found} (${directory}/identity)`],
    actions: [...verdict.actions, does],
    advice: heldBy === null ? [advice, ...verdict.advice] : [...verdict.advice, advice],
  };
}

const CONSEQUENCES = {
  missing: {
    found: 'the identity of the directory is missing',
    does: 'be refused, as nobody may guess an identity',
  },
  damaged: {
    found: 'the identity of the directory is damaged',
    does: 'be refused, as nobody may guess an identity',
  },
  mismatched: {
    found: 'the identity of the directory is not the one that partition 0 has registered',
    does: 'wait in vain: the other nodes take nothing from a disk that they do not know',
  },
} as const;

function identityRestoreAdvice(directory: string, registered: string | null): string {
  const back =
    'before a start, put the file identity back, from the disk it was on or from any copy of ' +
    'this directory: its first line never changes';
  if (registered === null) return back;
  return `${back}. By this log it was: echo ${registered} > ${directory}/identity`;
}

function checkIdentityFile(
  directory: string,
  registered: string | null,
): { identity: DataDirectoryReport['identity']; fault: DirectoryError | null } {
  try {
    const found = FileDiskIdentity.read(directory)?.own ?? null;
    if (found === null) return { identity: 'missing', fault: null };
    const isOther = registered !== null && registered !== found;
    return { identity: isOther ? 'mismatched' : 'sound', fault: null };
  } catch (fault) {
    if (!(fault instanceof DirectoryError)) throw fault;
    return { identity: 'damaged', fault };
  }
}

/**
 * Returns the data directory id that the cluster has registered for the node, or null if the local
 * copy of the system partition is missing or damaged.
 */
async function readRegisteredId(directory: string, node: string): Promise<string | null> {
  const stored = readPartitionFromDisk({ directory, partition: SYSTEM_PARTITION });
  if (stored === null) return null;
  try {
    const state = await replaySystemState(stored);
    return state?.members.find((member) => member.node === node)?.disk ?? null;
  } catch (fault) {
    // The log has an entry from a newer release of metad, which this release cannot read. The data
    // directory id that the cluster has registered for the node therefore cannot be determined.
    if (fault instanceof UnreadableEntry) return null;
    throw fault;
  }
}

async function replaySystemState({ snapshot, entries }: StoredPartition) {
  const machine = new SystemStateMachine(() => undefined);
  await replayLog(machine, { snapshot, read: () => [entries] });
  return machine.state();
}
