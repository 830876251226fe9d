// Answers the inquiries of read models, as `ModelInquiries` does on a node.
import {
  ALL_NAMESPACES,
  parseWithSchema,
  type DefaultsReply,
  type LineageReply,
  type RecordCountReply,
} from '@metad/contract';
import {
  countRequestSchema,
  defaultsRequestSchema,
  lineageRequestSchema,
} from '@metad/contract/requests';
import { formatIsoTime } from '@metad/eventsourcing';
import { describeDefaults, parseWatchFilterOptions } from '@metad/kinds/queries';
import {
  countSkippedErasures,
  describeErasedNamespaces,
  describeRestoresSince,
  findErasureIndex,
} from '@metad/state-machine';
import type { MemoryPartitions } from './memory-partitions.js';

export function answerLineageRequest(
  state: MemoryPartitions,
  namespace: string,
  request: object,
): LineageReply {
  const { lineage: since, namespaces, skipped } = parseWithSchema(lineageRequestSchema, request);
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
  const remembered = new Map(
    partitions.map(({ partition }) => [partition, state.machine(partition).erasures()]),
  );
  // The layout of a `MemoryMetad` never changes, so its restores are the same for all namespaces.
  const erased = describeErasedNamespaces(namespace, namespaces, remembered, () => restores);
  return {
    incarnation,
    time: formatIsoTime(state.time),
    restores,
    partitions,
    ...erased,
    ...countSkippedErasures(skipped, remembered),
  };
}

export function answerCountRequest(
  state: MemoryPartitions,
  namespace: string,
  request: object,
): RecordCountReply {
  const { kinds = [] } = parseWatchFilterOptions(parseWithSchema(countRequestSchema, request));
  const only = namespace === ALL_NAMESPACES ? null : namespace;
  let records = 0;
  for (const partition of state.partitions())
    for (const kind of kinds) records += state.machine(partition).records.countOf(kind, only);
  return { records };
}

export function answerDefaultsRequest(state: MemoryPartitions, request: object): DefaultsReply {
  const { kinds = [] } = parseWatchFilterOptions(parseWithSchema(defaultsRequestSchema, request));
  return { incarnation: state.incarnation, ...describeDefaults(kinds, state.now) };
}
