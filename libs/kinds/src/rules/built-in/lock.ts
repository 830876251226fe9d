import { expectsFence } from '@metad/contract';
import { accept, acceptAndRenewLease, reject } from '@metad/eventsourcing';
import type { Decision, JsonRecordData, RecordCommand, RecordState } from '@metad/eventsourcing';
import { memoizeFactory } from '@metad/foundation';
import { lockKindDeclaration, recordKeyOf } from '../../index.js';
import {
  commandRoutingForKind,
  commandValidators,
} from '../standard-commands/command-definitions.js';
import { buildKindDefinition } from '../build-kind-definition.js';
import {
  commandSchemaWithKeySizeLimit,
  idSchema,
  nonEmptyTextSchema,
  ttlMsSchema,
} from '../fields.js';
import type { CommandDefinition, KindDefinition } from '../kind.js';

const routing = commandRoutingForKind(lockKindDeclaration);
const claim = commandValidators(lockKindDeclaration, 'claim');
const release = commandValidators(lockKindDeclaration, 'release');

/** Unlike a standard claim, a lock must have a TTL, so that a crashed holder cannot keep it. */
const acquireSchema = memoizeFactory(() =>
  commandSchemaWithKeySizeLimit(
    { group: idSchema, name: idSchema, owner: nonEmptyTextSchema, ttlMs: ttlMsSchema },
    ...lockKindDeclaration.key,
  ),
);

const commands: readonly CommandDefinition<JsonRecordData>[] = [
  {
    ...routing,
    name: '_AcquireLock',
    grows: true,
    isRenewal: expectsFence,
    plain: (data) => claim.plain(data) && Number.isInteger((data as JsonRecordData)['ttlMs']),
    get schema() {
      return acquireSchema();
    },
  },
  {
    ...routing,
    name: '_ReleaseLock',
    grows: false,
    plain: release.plain,
    get schema() {
      return release.schema();
    },
  },
];

const keyOf = ({ group, name }: JsonRecordData): JsonRecordData => ({ group, name });
const describeLock = (data: JsonRecordData): string =>
  `lock ${recordKeyOf(lockKindDeclaration, data)}`;

function decideAcquire(
  { ownership }: RecordState,
  { data, expect }: RecordCommand<string, JsonRecordData>,
): Decision {
  if (ownership === null) {
    // The record of an expired lock keeps its fence until the expiry entry is applied, so a late
    // renewal passes the check of preconditions.
    if (!expectsFence(expect)) return accept({ type: '_LockAcquired', data });
    const details = { field: 'fence', expected: expect?.['fence'], actual: null };
    const message = `${describeLock(data)} has expired`;
    return reject('PRECONDITION_FAILED', 'expect-field', message, details);
  }
  const { owner, lease } = ownership;
  if (owner !== data['owner']) {
    const message = `${describeLock(data)} is held by ${owner}`;
    return reject('ALREADY_OWNED', 'claimed-when-free', message, { owner });
  }
  return lease?.ttlMs === data['ttlMs']
    ? acceptAndRenewLease('ownership')
    : accept({ type: '_LockTtlChanged', data });
}

function decideRelease({ ownership }: RecordState, data: JsonRecordData): Decision {
  if (ownership === null) {
    return reject('NOT_FOUND', 'record-exists', `${describeLock(data)} is not held`);
  }
  const { owner } = ownership;
  if (owner === data['owner']) return accept({ type: '_LockReleased', data: keyOf(data) });
  const message = `${describeLock(data)} is held by ${owner}, not by ${data['owner'] as string}`;
  return reject('RULE_VIOLATED', 'released-by-owner', message, { owner });
}

/**
 * The rules of locks. A fence is the version at which the lock was acquired. Versions rise across a
 * whole partition, so the fences of one lock rise although its record is removed between holders.
 */
export const LOCK_KIND: KindDefinition = {
  ...buildKindDefinition(lockKindDeclaration, {
    commands,
    decider: {
      decide: (state, command: RecordCommand<string, JsonRecordData>) =>
        command.name === '_AcquireLock'
          ? decideAcquire(state, command)
          : decideRelease(state, command.data),
      evolve: (value) => value,
    },
  }),
  valueOnFirstClaim: keyOf,
  expiryOf: (_lease, { value }) => ({ type: '_LockExpired', data: keyOf(value) }),
};
