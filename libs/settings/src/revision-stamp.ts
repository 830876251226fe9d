/**
 * The stamp from which a node learns which revision of a set-up its files belong to. `metad setup` writes it.
 *
 * The stamp is not a setting, because a changed setting needs a restart. Under systemd, it is a file
 * beside the node's other files. On Kubernetes, it is a comment in the tokens file, because
 * the chart mounts only the entries of a Secret that it knows.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { parseJson } from '@metad/foundation';

/** Two copies of a set-up can reach the same number with different changes. Their ids then differ. */
export const revisionSchema = z.object({ number: z.int(), id: z.string() });
export type Revision = z.infer<typeof revisionSchema>;

const stampSchema = z.object({
  /** The id of the set-up. */
  setup: z.string(),
  revision: revisionSchema,
  /** The digest of each file of this revision, by the file's name. */
  digests: z.record(z.string().regex(/^\w[\w.-]*$/), z.string()),
});
export type RevisionStamp = z.infer<typeof stampSchema>;

/** The member `setup` of the reply to `node.describe`. */
export const revisionReportSchema = z.object({
  id: z.string(),
  /** The revision of the files on the node's machine. */
  installed: revisionSchema,
  /** The latest revision whose files and settings the process has all used, or null if there is none. */
  used: revisionSchema.nullable(),
  /** What the process needs in order to use the files on its machine. */
  needs: z.enum(['reload', 'restart']).nullable(),
  /** The files that the node cannot read, or whose contents are not those of the installed revision. */
  differing: z.array(z.string()),
});
export type RevisionReport = z.infer<typeof revisionReportSchema>;

const STAMP_LINE = /^ *# metad-revision-1 (.*)\n?/m;

export const stampFileOf = (node: string): string => `${node}.stamp`;
export const formatStamp = (stamp: RevisionStamp): string =>
  `# metad-revision-1 ${JSON.stringify(stamp)}\n`;
export const removeStamp = (text: string): string => text.replace(STAMP_LINE, '');

/** Returns null if the text has no valid stamp. */
export function findStamp(text: string): RevisionStamp | null {
  const [, json] = STAMP_LINE.exec(text) ?? [];
  try {
    return json === undefined ? null : stampSchema.parse(parseJson(json));
  } catch {
    return null;
  }
}

export const digestOf = (text: string): string =>
  createHash('sha256').update(removeStamp(text).trim()).digest('hex').slice(0, 16);
