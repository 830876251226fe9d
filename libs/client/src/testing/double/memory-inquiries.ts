// Answers the inquiries of read models, as `ModelInquiries` does on a node.
import {
  ALL_NAMESPACES,
  parseWithSchema,
  type DefaultsReply,
  type LineageReply,
} from '@metad/contract';
import { defaultsRequestSchema, lineageRequestSchema } from '@metad/contract/requests';
import { formatIsoTime } from '@metad/eventsourcing';
import { describeDefaults, parseWatchFilterOptions } from '@metad/kinds/queries';
import { describeRestoresSince, findErasureIndex } from '@metad/state-machine';
import type { MemoryPartitions } from './memory-partitions.js';

export function answerLineageRequest(
  state: MemoryPartitions,
  namespace: string,
  request: object,
): LineageReply {
  const { lineage: since } = parseWithSchema(lineageRequestSchema, request);
  const { incarnation, forks, restoreTimes } = state;
  const former = forks.map((fork) => fork.incarnation);
  const restored = [...restoreTimes.keys()];
  const restores = describeRestoresSince({ incarnation, former, forks }, since, namespace, {
    startOf: (one) => restoreTimes.get(one) ?? 0,
    isLater: (one, other) =>
      restoreTimes.has(other) && restored.indexOf(one) > restored.indexOf(other),
  });
  const only = namespace === ALL_NAMESPACES ? null : namespace;
  const partitions = (state.partitionsOf(null, only) ?? state.partitions()).map((partition) => {
    const machine = state.machine(partition);
    return {
      partition,
      horizonIndex: machine.horizon().index,
      horizonTime: formatIsoTime(machine.horizon().at),
      endIndex: machine.appliedIndex(),
      namespaceErasureIndex: findErasureIndex(machine.erasures(), { namespace }),
    };
  });
  return { incarnation, time: formatIsoTime(state.time), restores, partitions };
}

export function answerDefaultsRequest(state: MemoryPartitions, request: object): DefaultsReply {
  const { kinds = [] } = parseWatchFilterOptions(parseWithSchema(defaultsRequestSchema, request));
  return { incarnation: state.incarnation, ...describeDefaults(kinds, state.now) };
}
