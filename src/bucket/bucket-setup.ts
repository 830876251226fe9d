/** Checks and prepares JetStream for `bucket set`, before partition 0 stores the declaration. */
import type { BucketSettings } from '@metad/contract';
import type { BucketDeclaration } from '@metad/state-machine';
import { BucketError } from './bucket-error.js';
import type { BucketPorts } from './bucket-ports.js';
import { BucketStatusKey, knownRevisionsOf, STATUS_BUCKET } from './bucket-status-key.js';
import { prepareStream, RESERVED_REVISIONS } from './prepare-stream.js';

/**
 * Returns the reason why a declaration needs `--take-over`, or null if it does not. `declared` is the
 * bucket's current declaration. Throws if the stream cannot be used. Writes nothing.
 */
export async function findTakeOverReason(
  bucket: BucketSettings,
  declared: BucketDeclaration | undefined,
  ports: BucketPorts,
): Promise<string | null> {
  const state = await (await ports.openStream(bucket.name)).inspect();
  if (state !== null && state.replicas !== (bucket.replicas ?? state.replicas)) {
    const advice = 'metad never reconfigures a stream, so change it with the nats CLI';
    throw new BucketError('error', `its number of replicas is ${state.replicas}; ${advice}`);
  }
  const statusKey = await BucketStatusKey.open(bucket.name, ports);
  const owner = statusKey.describeOtherOwner(await statusKey.read());
  if (declared === undefined) return owner ?? (state?.messages ? 'it already has keys' : null);
  if (declared.incarnation !== ports.incarnation)
    return 'it was declared before the cluster was restored';
  const hasOtherRecords = declared.namespace !== bucket.namespace || declared.kind !== bucket.kind;
  if (!hasOtherRecords) return owner;
  return `it holds the kind ${declared.kind} of the namespace ${declared.namespace}`;
}

/** Creates the bucket and the status bucket if they are missing, and checks the node's permissions. */
export async function createStreams(
  { name, replicas = 1 }: BucketSettings,
  isUndeclared: boolean,
  ports: BucketPorts,
): Promise<void> {
  const [stream, statuses] = [await ports.openStream(name), await ports.openStream(STATUS_BUCKET)];
  const statusKey = await BucketStatusKey.open(name, ports);
  const status = await statusKey.read();
  const isFirstUse = isUndeclared && (await statusKey.provesFirstUse());
  const known = { ...knownRevisionsOf(status, await stream.inspect()), isUndeclared, isFirstUse };
  const state = await prepareStream(stream, replicas, ports.clock, known);
  await stream.checkWriteAccess();
  const ofStatuses = { used: 0, isUndeclared, isFirstUse: ports.declaredBuckets().revision === 0 };
  await prepareStream(statuses, state.replicas, ports.clock, ofStatuses);
  await statuses.checkWriteAccess();
  await stream.checkReadAccess();
  await statuses.get(name);
  const hasJumped = state.messages === 0 && state.lastSequence >= RESERVED_REVISIONS;
  if (!isFirstUse || hasJumped) return;
  // Without a reservation, the writer would take another program's stream for a recreated one.
  await statusKey.claim(state.replicas, false);
  await statusKey.reserve(state.lastSequence, 1);
}
