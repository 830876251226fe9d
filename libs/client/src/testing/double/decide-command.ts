import { DEFAULT_API_LIMITS, MetadError, type CommandReply } from '@metad/contract';
import {
  requireSingleNamespaceForCommand,
  resolveRequestName,
  resolveRequestNamespace,
  parseCommandEnvelope,
  readRequestBody,
} from '@metad/contract/requests';
import {
  checkRecordBytesPerCommand,
  dryRunReply,
  encodeCommandLogEntry,
  encodeJsonLogEntry,
  isLockCommand,
  toCommandReply,
  type ApplyResult,
} from '@metad/state-machine';
import { validateCommand } from '@metad/kinds/rules';
import { asPartitionId } from '@metad/foundation';
import type { MemoryPartitions } from './memory-partitions.js';

const RENEWALS = 'RenewInstances';

/** Executes a command as a leader would. Throws the MetadError that a leader would return. */
export async function decideCommand(
  partitions: MemoryPartitions,
  [sentTo = '', named = '']: readonly string[],
  data: Uint8Array,
  provedBy: string | null,
  strictBatches: boolean,
): Promise<CommandReply> {
  const { value, body } = readRequestBody(data, DEFAULT_API_LIMITS.requestBytesMax);
  const namespace = resolveRequestNamespace(sentTo, value['namespace']);
  const command = resolveRequestName('command', named, value['command']);
  const request = parseCommandEnvelope(value, command);
  requireSingleNamespaceForCommand(namespace);
  const { registry } = partitions.now;
  const checked = validateCommand(registry, namespace, command, request, ({ key, prefix }) =>
    partitions.partitionOf(key, prefix),
  );
  const { warnings } = checked;
  const spansKeys = warnings?.find(({ code }) => code === 'BATCH_SPANS_PARTITION_KEYS');
  if (strictBatches && spansKeys) throw new MetadError('CROSS_PARTITION', spansKeys.message);
  const partition = asPartitionId(checked.partition);
  const scope = { incarnation: partitions.incarnation, partition };
  const machine = partitions.machine(partition);
  checkRecordBytesPerCommand(machine.records, namespace, checked, partitions.level);
  if (request.dryRun === true) {
    const result = machine.dryRun(namespace, command, request, partitions.stamp());
    return { ...dryRunReply(result, scope), ...(warnings && { warnings }) };
  }
  if (command === RENEWALS) {
    const requests = [{ namespace, body: Buffer.from(body).toString() }];
    const entry = encodeJsonLogEntry('renewals', partitions.stamp(), { command, requests });
    const [result] = partitions.apply(partition, entry) as readonly ApplyResult[];
    return toCommandReply(result as ApplyResult, scope, request.brief);
  }
  const propose = (): ApplyResult => {
    const entry = encodeCommandLogEntry({
      namespace,
      command,
      ...partitions.stamp(),
      body,
      provedBy,
    });
    return partitions.apply(partition, entry) as ApplyResult;
  };
  const onParked = partitions.lockClock.onLeaseUse;
  const result = isLockCommand(command)
    ? await partitions.lockQueues.submit({
        partition,
        namespace,
        command,
        request,
        mayWait: true,
        propose,
        onParked,
      })
    : propose();
  return { ...toCommandReply(result, scope, request.brief), ...(warnings && { warnings }) };
}
