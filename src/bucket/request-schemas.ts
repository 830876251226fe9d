import { z } from 'zod';
import { ALL_NAMESPACES, INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { STATUS_BUCKET } from './bucket-status-key.js';

const fieldsMax = 64;
const keyTemplateCharsMax = 256;
const whereCharsMax = 4_096;

const name = z.string().regex(NAME_PATTERN, INVALID_NAME_MESSAGE);

export const bucketNameSchema = z.strictObject({ name });

export const rebuildBucketSchema = z.strictObject({ name, purgeMarkers: z.boolean().optional() });

export const setBucketSchema = z.strictObject({
  name: name.refine((text) => text !== STATUS_BUCKET, 'is reserved for the status of the buckets'),
  namespace: name.refine((text) => text !== ALL_NAMESPACES, 'must be a single namespace'),
  kind: name,
  where: z
    .record(z.string(), z.unknown())
    .refine((where) => !Object.hasOwn(where, 'kind'), 'must not name a kind')
    .refine(
      (where) => JSON.stringify(where).length <= whereCharsMax,
      `must have at most ${whereCharsMax} characters as JSON`,
    )
    .optional(),
  fields: z.array(z.string().max(256)).min(1).max(fieldsMax).optional(),
  key: z.string().min(1).max(keyTemplateCharsMax).optional(),
  replicas: z.int().min(1).max(5).optional(),
  takeOver: z.boolean().default(false),
  dryRun: z.boolean().default(false),
});

export type BucketNameBody = z.infer<typeof bucketNameSchema>;
export type RebuildBucketBody = z.infer<typeof rebuildBucketSchema>;
export type SetBucketBody = z.infer<typeof setBucketSchema>;
