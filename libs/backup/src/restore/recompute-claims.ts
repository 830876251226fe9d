import { randomUUID } from 'node:crypto';
import { PartitionMap, type Layout } from '@metad/contract';
import type { StoredRecord } from '@metad/eventsourcing';
import { CLAIM_KIND, TRANSACTION_COMMAND_NAME } from '@metad/kinds/rules';
import {
  claimsOfRecord,
  commitPart,
  encodeJsonLogEntry,
  type ClaimChange,
  type LogEntryHeaderFields,
  type PartitionStateMachine,
  type PrepareResult,
} from '@metad/state-machine';
import type { RestoredLog } from './restored-log.js';

type UserLog = RestoredLog<PartitionStateMachine>;

interface WantedClaim {
  readonly namespace: string;
  readonly key: string;
  readonly claim: ClaimChange;
}

/**
 * Makes the claims of unique values equal to the values in the records, after transactions were
 * restored in part. `logs` are all user partitions. Returns messages for the operator.
 */
export function recomputeClaims(
  logs: readonly UserLog[],
  stamp: LogEntryHeaderFields,
  layout: Layout,
): string[] {
  const notes: string[] = [];
  const wanted = findWantedClaims(logs, notes);
  const map = PartitionMap.fromLayout(layout);
  for (const log of logs) {
    const unused: StoredRecord[] = [];
    for (const record of log.machine.records.records(CLAIM_KIND.kind)) {
      const { holder } = record.value;
      const isMisheld = holder !== undefined && holder !== wanted.get(record.key)?.claim.holder;
      if (isMisheld || !wanted.delete(record.key)) unused.push(record);
    }
    for (const { namespace, key: id, kind } of unused)
      changeClaim(log, namespace, { id, delta: -1, kind, fields: [] }, stamp);
  }
  for (const { namespace, key, claim } of wanted.values()) {
    const owner = map.partitionOf(claim.id, true, namespace);
    const log = logs.find(({ partition }) => partition === owner) as UserLog;
    if (changeClaim(log, namespace, claim, stamp)) continue;
    notes.push(
      `partition ${owner} is full, so other records can take the ${claim.fields.join(', ')} of ${claim.kind} ${key} in namespace ${namespace}`,
    );
  }
  return notes;
}

/** Returns the claims of all records by their ids, and reports values that two records have. */
function findWantedClaims(logs: readonly UserLog[], notes: string[]): Map<string, WantedClaim> {
  const wanted = new Map<string, WantedClaim>();
  for (const { machine } of logs) {
    for (const record of machine.records.records()) {
      const { kind, namespace, key } = record;
      const constraints = machine.kinds.registry.kind(kind)?.declaration.uniqueInNamespace;
      for (const claim of claimsOfRecord(record, constraints)) {
        const other = wanted.get(claim.id);
        if (other === undefined) wanted.set(claim.id, { namespace, key, claim });
        else
          notes.push(
            `the records ${other.key} and ${key} of kind ${kind} in namespace ${namespace} have the same ${claim.fields.join(', ')}, which must be unique`,
          );
      }
    }
  }
  return wanted;
}

/** Prepares and commits a part that is its own home. Returns false if the part is rejected. */
function changeClaim(
  log: UserLog,
  namespace: string,
  claim: ClaimChange,
  stamp: LogEntryHeaderFields,
): boolean {
  const home = { partition: log.partition, ...log.next };
  const envelope = { namespace, command: TRANSACTION_COMMAND_NAME, commandId: randomUUID() };
  const prepare = encodeJsonLogEntry('prepare', stamp, { ...envelope, home, claims: [claim] });
  if ((log.append(prepare) as PrepareResult).status !== 'prepared') return false;
  log.append(encodeJsonLogEntry('resolve', stamp, commitPart(home.index, home)));
  return true;
}
