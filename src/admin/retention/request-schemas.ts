import { ALL_NAMESPACES, INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { rejectZeroValue } from '@metad/contract/requests';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { RETENTION_MINIMUMS } from '@metad/state-machine';
import { z } from 'zod';
import { partitionNumberSchema } from '../schemas.js';

/** Maximum number of partitions that one request can list. */
const targetsMax = 65_536;
const idLengthMax = 4_096;

const index = z.int().min(0);
const name = z.string().regex(NAME_PATTERN, INVALID_NAME_MESSAGE);
const namespace = name.refine(
  (text) => text !== ALL_NAMESPACES,
  `must be one namespace, not ${ALL_NAMESPACES}`,
);
const kind = z.string().min(1).max(255);
const id = z.string().min(1).max(idLengthMax);
const flag = z.boolean().default(false);

export const setBody = z.strictObject({
  keepMs: z.int().min(RETENTION_MINIMUMS.keepMs).nullable(),
  maxEntries: z.int().min(RETENTION_MINIMUMS.maxEntries).nullable().default(null),
});
export type SetBody = z.infer<typeof setBody>;

export const trimBody = z.strictObject({
  before: z.string().max(64).describe('An RFC 3339 time, or `now`'),
  upTo: z
    .array(z.object({ partition: partitionNumberSchema, horizon: index }))
    .max(targetsMax)
    .optional()
    .describe('The `items` of a dry run, beyond which no horizon may move'),
  dryRun: flag,
});
export type TrimBody = z.infer<typeof trimBody>;

export const eraseBody = z
  .strictObject({
    namespace,
    // Without these two fields, the whole namespace is erased.
    kind: rejectZeroValue(kind.optional()),
    id: rejectZeroValue(id.optional()),
    now: flag,
    dryRun: flag,
  })
  .refine((body) => (body.kind === undefined) === (body.id === undefined), {
    path: ['id'],
    error: 'must be given together with kind',
  });
export type EraseBody = z.infer<typeof eraseBody>;

export const checkBody = z.strictObject({
  targets: z
    .array(
      z.strictObject({
        partition: partitionNumberSchema,
        horizon: index.optional(),
        erasure: index.optional(),
      }),
    )
    .max(targetsMax),
});
export type CheckBody = z.infer<typeof checkBody>;

const horizon = z.strictObject({ index: index.transform(asLogIndex), at: z.number().min(0) });
const scope = z.union([
  z.strictObject({ namespace }),
  z.strictObject({ namespace, kind, key: id }),
]);

/** Schema of the request with which a node asks a partition's leader to propose an entry. */
export const proposeBody = z.strictObject({
  partition: partitionNumberSchema.min(1).transform(asPartitionId),
  entry: z.discriminatedUnion('type', [
    z.strictObject({ type: z.literal('policy') }),
    z.strictObject({ type: z.literal('trim'), through: z.union([z.literal('now'), horizon]) }),
    z.strictObject({
      type: z.literal('erase'),
      scope,
      now: z.boolean(),
      onlyReadModels: z.literal(true).optional(),
    }),
  ]),
});
export type ProposeBody = z.infer<typeof proposeBody>;

/** Schema of the request with which a node asks a replica for a partition's horizon. */
export const horizonBody = proposeBody.pick({ partition: true });
export type HorizonBody = z.infer<typeof horizonBody>;

export const planTrimBody = horizonBody.extend({
  before: z.number().nullable(),
  limit: index.nullable(),
  searchMs: z.number().min(0).max(60_000),
});
export type PlanTrimBody = z.infer<typeof planTrimBody>;

export const planErasureBody = horizonBody.extend({ scope });
export type PlanErasureBody = z.infer<typeof planErasureBody>;
