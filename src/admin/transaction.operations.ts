import { Injectable } from '@nestjs/common';
import { AFTER_IDS_MAX, DEFAULT_API_LIMITS, NAME_PATTERN } from '@metad/contract';
import { commandEnvelopeSchema } from '@metad/contract/requests';
import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import { TRANSACTION_COMMAND_NAME } from '@metad/kinds/rules';
import {
  TRANSACTION_LIMITS,
  TransactionDriver,
  type PrepareEntryPayload,
} from '@metad/state-machine';
import { z } from 'zod';
import type { PartReply } from '../consensus/transactions/remote-part-leaders.js';
import { PeerOperation } from './admin-operation.js';
import { partitionNumberSchema } from './schemas.js';

const { batchCommandsMax, shortBatchCommandsMax } = DEFAULT_API_LIMITS;
const { commandId, deadline, meta } = commandEnvelopeSchema.shape;
const partition = partitionNumberSchema.transform(asPartitionId);
const index = z.int().min(0).transform(asLogIndex);
const entry = z.strictObject({ partition, index, term: z.int().min(0).transform(asRaftTerm) });
/** A transaction whose steps are in one partition may still have claims in others. */
const position = z.int().min(0).lt(batchCommandsMax);
const name = z.string().max(255);

/** A peer never prepares the home's part, and never decides to commit it. */
const envelope = { namespace: z.string().regex(NAME_PATTERN), commandId, home: entry };
/** `PartAdmission` validates the steps against their kinds. */
const steps = z
  .strictObject({
    ...envelope,
    command: z.literal(TRANSACTION_COMMAND_NAME),
    deadline,
    meta,
    provedBy: z.string().optional(),
    commands: z.array(z.unknown()).max(shortBatchCommandsMax),
    positions: z.array(position),
  })
  .refine(
    (part) => part.commands.length === part.positions.length,
    'must have one position per step',
  );
const digest = z.string().regex(/^[0-9a-f]{64}$/);
const claim = z.strictObject({
  id: digest,
  holder: digest.optional(),
  delta: z.int().refine((delta) => delta !== 0, 'must not be 0'),
  kind: name,
  fields: z.array(z.string()),
  at: position.optional(),
});
const claims = z.strictObject({
  ...envelope,
  command: name,
  claims: z.array(claim).min(1).max(TRANSACTION_LIMITS.claimChangesMax),
  replacements: z.int().min(1).max(TRANSACTION_LIMITS.uniqueValuesMax).optional(),
});

const prepareBody = z.strictObject({
  partition,
  payload: z.union([steps, claims]).transform((part) => part as PrepareEntryPayload),
});
const resolveBody = z.strictObject({
  partition,
  payload: z
    .strictObject({ part: index, commit: z.boolean(), needs: z.array(entry) })
    .refine(
      ({ commit, needs }) => needs.length === Number(commit),
      'must need the decision if, and only if, it commits',
    ),
});
const statusBody = z.strictObject({
  partition,
  payload: z.strictObject({ home: index, part: z.strictObject({ partition, index }) }),
});
const { probedTargetsMax, targetIdCharsMax } = TRANSACTION_LIMITS;
const id = z.string().max(targetIdCharsMax);
const count = z.int().min(0);
const targets = z.array(z.strictObject({ kind: name, id })).max(probedTargetsMax);
const probeBody = z.strictObject({
  partition,
  payload: z.strictObject({
    namespace: envelope.namespace,
    generation: count,
    isDryRun: z.boolean(),
    required: targets,
    deleted: targets,
    released: z
      .array(z.strictObject({ reference: z.string(), id, gained: count, lost: count }))
      .max(probedTargetsMax),
  }),
});
const outcomesBody = z.strictObject({
  partition,
  payload: z.strictObject({
    namespace: envelope.namespace,
    commandIds: z.array(commandId).max(2 * AFTER_IDS_MAX),
    awaitsArrival: z.boolean(),
    isPausedRead: z.boolean(),
  }),
});

/** Serves the parts of transactions that other nodes coordinate. Every operation can be repeated. */
@Injectable()
export class TransactionOperations {
  constructor(private readonly transactionDriver: TransactionDriver) {}

  @PeerOperation('transaction.prepare', prepareBody)
  async prepare(body: z.infer<typeof prepareBody>): Promise<PartReply<object>> {
    return {
      result: await this.transactionDriver.partLeader.prepare(body.partition, body.payload),
    };
  }

  @PeerOperation('transaction.resolve', resolveBody)
  async resolve(body: z.infer<typeof resolveBody>): Promise<PartReply<object>> {
    return {
      result: await this.transactionDriver.partLeader.resolve(body.partition, body.payload),
    };
  }

  @PeerOperation('transaction.status', statusBody)
  async status(body: z.infer<typeof statusBody>): Promise<PartReply<object>> {
    return { result: await this.transactionDriver.partLeader.status(body.partition, body.payload) };
  }

  @PeerOperation('transaction.probe', probeBody)
  async probe(body: z.infer<typeof probeBody>): Promise<PartReply<object>> {
    return { result: await this.transactionDriver.partLeader.probe(body.partition, body.payload) };
  }

  @PeerOperation('transaction.await-outcomes', outcomesBody)
  async awaitOutcomes(body: z.infer<typeof outcomesBody>): Promise<PartReply<boolean>> {
    const { partLeader } = this.transactionDriver;
    return { result: await partLeader.awaitOutcomes(body.partition, body.payload) };
  }

  @PeerOperation('transaction.dry-run', prepareBody)
  async dryRun(body: z.infer<typeof prepareBody>): Promise<PartReply<object>> {
    return { result: await this.transactionDriver.partLeader.dryRun(body.partition, body.payload) };
  }
}
