// Bugs that the simulation must find. They are patched in, so production code has no hooks for them.
import {
  decodeStateMachineEntry,
  encodeJsonLogEntry,
  PartitionStateMachine,
  TransactionDriver,
} from '@metad/state-machine';
import { ReferenceReader } from '../../../libs/state-machine/src/references/reference-reader.js';
import { RequestExecutor } from '../../../libs/state-machine/src/request-executor.js';
import { PartLeader } from '../../../libs/state-machine/src/transactions/driver/part-leader.js';
import { ReferenceProber } from '../../../libs/state-machine/src/transactions/driver/reference-prober.js';
import { TransactionCoordinator } from '../../../libs/state-machine/src/transactions/driver/transaction-coordinator.js';
import { TransactionTable } from '../../../libs/state-machine/src/transactions/transaction-table.js';
import { TransactionsReader } from '../../../libs/state-machine/src/transactions/transactions-reader.js';
import { RestoredKindsResolver } from '@metad/backup/restore/restored-kinds-resolver.js';
import { patch } from '../../fixtures/patch.js';
import { SimulatedPartition } from './simulated-partition.js';
import { SimulatedRestore } from './simulated-restore.js';

const dropNeeds =
  (type: 'resolve' | 'forget', ofDecisions = false) =>
  () =>
    patch(SimulatedPartition, 'propose', (_, propose, node, data) => {
      const decoded = data && decodeStateMachineEntry(data, false);
      const payload = decoded?.type === type && JSON.parse(decoded.body);
      const drops = payload && 'others' in payload === ofDecisions;
      return propose(
        node,
        drops ? encodeJsonLogEntry(type, decoded, { ...payload, needs: [] }) : data,
      );
    });

/** Alters the changes of claims that a part applies. */
const alterClaims = (alter: (claims: any[]) => object[]) => () =>
  patch(RequestExecutor, 'runPart', (_, run, payload, execution) =>
    run(payload.claims ? { ...payload, claims: alter(payload.claims) } : payload, execution),
  );

interface PlantedBug {
  readonly bug: string;
  readonly changesConstraints?: boolean;
  readonly hasReferences?: boolean;
  /** Matches the violation by which the bug must be found. */
  readonly violation: RegExp;
  readonly plant: () => void;
}

const ignoreOpenParts = (method: string) => () =>
  patch(ReferenceReader, method, (_, original, probe, ...args) =>
    original({ ...probe, isDryRun: true }, ...args),
  );

const dropProbeNeeds = (ofDeletions: boolean) => () =>
  patch(ReferenceProber, 'check', async (_, check, origin, parts, ...args) => {
    const verdict = await check(origin, parts, ...args);
    const deletes = parts.some(({ references }) => references?.deleted.length > 0);
    return verdict.needs && deletes === ofDeletions ? { needs: [] } : verdict;
  });

const REFERENCE_BUGS: readonly PlantedBug[] = [
  {
    bug: 'the probe of a target ignores open parts',
    violation: /references:/,
    plant: ignoreOpenParts('targetExists'),
  },
  {
    bug: 'the probe for referrers ignores open parts',
    violation: /references:/,
    plant: ignoreOpenParts('countReferrers'),
  },
  {
    bug: 'a probe is answered under older kinds',
    violation: /references:/,
    plant: () =>
      patch(PartLeader, 'probe', (_, original, partition, probe) =>
        original(partition, { ...probe, generation: 0 }),
      ),
  },
  {
    bug: 'a witness is being removed by an open part',
    violation: /references:/,
    plant: () =>
      patch(
        ReferenceReader,
        'hasWitness',
        (_, _original, namespace, { counted, id, gained, lost }) =>
          !counted.isPending && counted.countOf(namespace, id) - gained + lost > 0,
      ),
  },
  {
    bug: 'a witness was created by the same batch',
    violation: /references:/,
    plant: () =>
      patch(ReferenceReader, 'hasWitness', (_, original, namespace, tally) =>
        original(namespace, { ...tally, gained: 1 }),
      ),
  },
  {
    bug: 'the probe of a target leaves no need',
    violation: /restore: a reference/,
    plant: dropProbeNeeds(false),
  },
  {
    bug: 'the probe for referrers leaves no need',
    violation: /restore: a reference/,
    plant: dropProbeNeeds(true),
  },
  {
    bug: 'the job ignores a referrer in a part from before the change',
    violation: /references:/,
    plant: () =>
      patch(TransactionTable, 'add', (_, add, part) => add({ ...part, kindsGeneration: 1e9 })),
  },
  {
    bug: 'a restore keeps a reference that only some partitions have reached',
    violation: /restore: a reference/,
    plant: () =>
      patch(RestoredKindsResolver, 'versionsOf', (_, versionsOf, kind) => ({
        ...versionsOf(kind),
        reachedGeneration: Infinity,
      })),
  },
];

export const PLANTED_BUGS: readonly PlantedBug[] = [
  ...REFERENCE_BUGS.map((one) => ({ ...one, hasReferences: true })),
  {
    bug: 'a resolve finds its part by command id',
    violation: /committed twice/,
    plant: () =>
      patch(TransactionTable, 'take', (table, take, index) => {
        const ids = (table.commandIds ??= new Map());
        if (table.parts.has(index)) ids.set(index, table.parts.get(index).commandId);
        const late = [...table.parts.values()].find(
          ({ commandId }) => commandId === ids.get(index),
        );
        return take(index) ?? take(late?.index);
      }),
  },
  {
    bug: 'a part aborts on a timer',
    violation: /committed transaction was aborted/,
    plant: () => patch(PartLeader, 'status', async () => ({ status: 'aborted' })),
  },
  {
    bug: 'the home forgets before all acknowledgements',
    violation: /committed transaction was aborted/,
    plant: () =>
      patch(
        TransactionCoordinator,
        'acknowledgementsOf',
        (_, original, record) => original(record) ?? [],
      ),
  },
  {
    bug: 'a lookup ignores a prepared part',
    violation: /stale lookup/,
    plant: () => patch(TransactionsReader, 'partChanging', () => null),
  },
  {
    bug: 'a list ignores a prepared part',
    violation: /stale list/,
    plant: () => patch(TransactionsReader, 'partsChanging', () => []),
  },
  {
    bug: 'an expiry passes a lock',
    violation: /serializability|capacity/,
    plant: () =>
      patch(PartitionStateMachine, 'expireOne', ({ transactions }, expire, ...args) => {
        transactions.partLockingRecord = () => null;
        expire(...args);
        delete transactions.partLockingRecord;
      }),
  },
  {
    bug: 'a renewal passes a lock',
    violation: /lease was shortened/,
    plant() {
      const isRenewal = ({ records }: any, { namespace, command, request: { data } }: any) =>
        command === 'ClaimMachine' &&
        records.get('machine', namespace, data.machine).ownership?.owner === data.owner;
      patch(TransactionDriver, 'queuedEntryOf', ({ ports }, original, driven, ...args) => ({
        ...original(driven, ...args),
        ...(isRenewal(ports.machine(driven.partition), driven) && { keys: [] }),
      }));
      patch(
        TransactionsReader,
        'blockerOfCommand',
        (reader, original, namespace, command, request) =>
          isRenewal(reader.state(), { namespace, command, request })
            ? null
            : original(namespace, command, request),
      );
    },
  },
  {
    bug: 'a decision does not need the prepares',
    violation: /restore: half/,
    plant: dropNeeds('resolve', true),
  },
  {
    bug: 'a commit does not need the decision',
    violation: /restore: half/,
    plant: dropNeeds('resolve'),
  },
  {
    bug: 'a forget does not need the commits',
    violation: /restore: half/,
    plant: dropNeeds('forget'),
  },
  {
    bug: 'a kind check ignores a prepared record',
    violation: /violates its kind/,
    plant: () =>
      patch(TransactionTable, 'add', (_, add, part) => add({ ...part, kindsGeneration: 1e9 })),
  },
  {
    bug: 'a restore renews fences before it resolves parts',
    violation: /restore:/,
    plant: () =>
      patch(SimulatedRestore, 'finalEntries', (_, original, resolutions) =>
        original(resolutions).reverse(),
      ),
  },
  {
    bug: 'a snapshot loses the commit records',
    violation: /snapshots:|atomicity|liveness/,
    plant: () =>
      patch(TransactionTable, 'restoreHeader', (_, restore, header) =>
        restore({ ...header, commitRecords: [] }),
      ),
  },
  {
    bug: "the home stores another partition's record",
    violation: /foreign value/,
    plant: () =>
      patch(TransactionCoordinator, 'reject', (_, reject, parts, { outcome, ...part }) => {
        const rejection = {
          ...outcome.rejection,
          rule: 'unique',
          details: { fields: [outcome.record] },
        };
        const leaks = outcome.rejection.rule === 'expect-field';
        return reject(parts, { ...part, outcome: leaks ? { ...outcome, rejection } : outcome });
      }),
  },
  {
    bug: 'the job ignores a part from before the change',
    changesConstraints: true,
    violation: /claims:/,
    plant: () =>
      patch(TransactionTable, 'add', (_, add, part) =>
        add(
          part.effects.serialize().effects.includes('"note"')
            ? part
            : { ...part, kindsGeneration: 1e9 },
        ),
      ),
  },
  {
    bug: "a duplicate releases the holder's claim",
    changesConstraints: true,
    violation: /claims:/,
    plant: alterClaims((claims) =>
      claims.map((claim) => (claim.delta < 0 ? { ...claim, holder: undefined } : claim)),
    ),
  },
  {
    bug: 'a swap keeps the holders',
    changesConstraints: true,
    violation: /claims:/,
    plant: alterClaims((claims) =>
      claims.filter(
        ({ id, delta }) => !claims.some((other) => other.id === id && other.delta === -delta),
      ),
    ),
  },
  {
    bug: 'a write does not release a constraint that is being released',
    changesConstraints: true,
    violation: /claims:/,
    plant: () =>
      patch(RequestExecutor, 'claimsOf', ({ state }, claimsOf, execution) =>
        claimsOf(execution).filter(
          ({ kind }) => execution.syncedClaims || !state.kinds.find(kind).releasing,
        ),
      ),
  },
  {
    bug: 'a restore keeps a constraint that only some partitions have reached',
    changesConstraints: true,
    violation: /claims:/,
    plant: () =>
      patch(RestoredKindsResolver, 'versionsOf', (_, versionsOf, kind) => ({
        ...versionsOf(kind),
        withRecords: [],
        reachedGeneration: Infinity,
      })),
  },
];
