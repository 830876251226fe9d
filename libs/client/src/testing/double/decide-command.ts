import { LIMITS, type CommandReply } from '@metad/contract';
import {
  requireCommandNamespace,
  resolveRequestName,
  resolveRequestNamespace,
  parseCommandEnvelope,
  readRequestBody,
} from '@metad/contract/requests';
import {
  checkCommandWorkLimit,
  dryRunReply,
  encodeCommand,
  encodeEntry,
  toCommandReply,
  type ApplyResult,
} from '@metad/state-machine';
import { checkCommand } from '@metad/kinds/rules';
import { partitionId } from '@metad/foundation';
import type { MemoryPartitions } from './memory-partitions.js';

const RENEWALS = 'RenewInstances';

/** Executes a command as a leader would. Throws the MetadError that a leader would return. */
export function decideCommand(
  state: MemoryPartitions,
  [sentTo = '', named = '']: readonly string[],
  data: Uint8Array,
  provedBy: string | null,
): CommandReply {
  const { value, body } = readRequestBody(data, LIMITS.requestBytesMax);
  const namespace = resolveRequestNamespace(sentTo, value['namespace']);
  const command = resolveRequestName('command', named, value['command']);
  const request = parseCommandEnvelope(value);
  requireCommandNamespace(namespace);
  const { registry } = state.now;
  const checked = checkCommand(registry, namespace, command, request, ({ key, prefix }) =>
    state.partitionOf(key, prefix),
  );
  const partition = partitionId(checked.partition);
  const scope = { incarnation: state.incarnation, partition };
  const machine = state.machine(partition);
  checkCommandWorkLimit(machine.records, namespace, checked, state.level);
  if (request.dryRun === true) {
    return dryRunReply(machine.dryRun(namespace, command, request, state.stamp()), scope);
  }
  if (command === RENEWALS) {
    const requests = [{ namespace, body: Buffer.from(body).toString() }];
    const entry = encodeEntry('renewals', state.stamp(), { command, requests });
    const [result] = state.apply(partition, entry) as readonly ApplyResult[];
    return toCommandReply(result as ApplyResult, scope);
  }
  const entry = encodeCommand({ namespace, command, ...state.stamp(), body, provedBy });
  return toCommandReply(state.apply(partition, entry) as ApplyResult, scope);
}
