import { ALL_NAMESPACES, NAME_RULE, NAME_TOKEN } from '../subjects.js';
import { CLAIM_RULE, looksProved } from '../identity.js';
import { readWith } from '../schema-faults.js';
import type { CommandRequest } from '../envelope.js';
import { isObject } from '@metad/foundation';
import { z } from 'zod';

const plainText = (charsMax: number) =>
  z
    .string()
    .max(charsMax)
    .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'must not contain control characters or half a surrogate pair');

/** What a caller calls itself. */
const claimedActor = plainText(256).refine((name) => !looksProved(name), CLAIM_RULE);

/** The envelope around every command; `data` and `expect` are checked by the command's kind. */
export const commandEnvelope = z.strictObject({
  commandId: z.uuid().describe('Repeat it in every retry.'),
  data: z.record(z.string(), z.unknown()),
  expect: z
    .record(z.string(), z.unknown())
    .describe('{version}, {absent}, {exists} or named fields')
    .optional(),
  deadline: z.iso.datetime({ offset: true }).optional(),
  meta: z
    .strictObject({
      actor: claimedActor.optional(),
      reason: plainText(1024).optional(),
      correlationId: plainText(128).optional(),
      causationId: plainText(128).optional(),
    })
    .meta({ title: 'CommandMeta' })
    .optional(),
  dryRun: z.boolean().optional(),
  namespace: z.string().optional(),
  command: z.string().optional(),
});

/** `SetRecord` in the envelope that every command has. */
export const settingEnvelope = commandEnvelope.omit({ command: true }).extend({
  namespace: z
    .string()
    .regex(NAME_TOKEN, NAME_RULE)
    .refine((name) => name !== ALL_NAMESPACES, 'must be that of the record'),
  data: z.looseObject({ kind: z.string() }),
}) as unknown as z.ZodType<Setting>;

export interface Setting extends CommandRequest {
  readonly namespace: string;
}

/** The same from another node, which knows who asked for it. */
export const passedSetting = z
  .looseObject({ provedBy: z.string().optional() })
  .transform(({ provedBy = null, ...setting }) => {
    return { provedBy, setting: readWith(settingEnvelope, setting) };
  });

const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[1-8][0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/i;

/**
 * An id, an object and two names, which were read already, are all that most commands hold: those
 * pass without the schema, which costs ten times as much. What is not plainly right is for the
 * schema to judge.
 */
function isPlainlyRight(value: Readonly<Record<string, unknown>>): boolean {
  const { commandId, data } = value;
  if (typeof commandId !== 'string' || !UUID.test(commandId)) return false;
  if (!isObject(data)) return false;
  for (const name in value) {
    if (name === 'commandId' || name === 'data') continue;
    if (name !== 'namespace' && name !== 'command') return false;
  }
  return true;
}

/** Throws INVALID_ARGUMENT naming every field at fault. */
export function parseEnvelope(value: Readonly<Record<string, unknown>>): CommandRequest {
  if (!isPlainlyRight(value)) readWith(commandEnvelope, value);
  return value as unknown as CommandRequest;
}
