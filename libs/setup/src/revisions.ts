/**
 * The revisions through which a set-up has passed, which its folder keeps in `revisions.json`. They tell a copy of
 * the folder that is merely older from one that has forked. `metactl check setup` reads the file too.
 */
import { createHash } from 'node:crypto';
import { z } from 'zod';
import { revisionSchema, type Revision } from '@metad/settings/revision-stamp.js';

export const REVISIONS_PATH = 'revisions.json';
/** Older revisions are forgotten, and a fork that ended before the oldest one is not detected. */
const revisionsMax = 100;

export const revisionsSchema = z.object({
  format: z.literal(1),
  /** The id of the set-up. */
  setup: z.string(),
  /** The current revision comes last. Those that release 0.9 has written are missing. */
  ancestors: z.array(revisionSchema),
  /** The numbers of the revisions that have changed each node's files, in ascending order. */
  nodes: z.record(z.string(), z.array(z.int())),
});
export type Revisions = z.infer<typeof revisionsSchema>;

/** The id depends only on the derived files, so two copies that get the same change do not fork. */
export function identifyRevision(
  number: number,
  files: Readonly<Record<string, string>>,
): Revision {
  // The contexts of `metactl` contain the path of the folder, which differs between copies.
  const shared = Object.entries(files).filter(([path]) => !/^admin\/.*\.json$/.test(path));
  const hash = createHash('sha256').update(JSON.stringify(shared));
  return { number, id: hash.digest('hex').slice(0, 12) };
}

/** Makes `revision` the last of the ancestors. Any later ones were left by an interrupted run. */
export const appendAncestor = (ancestors: readonly Revision[], revision: Revision): Revision[] =>
  [...ancestors.filter(({ number }) => number < revision.number), revision].slice(-revisionsMax);

export const appendNumber = (numbers: readonly number[], last: number): number[] =>
  [...numbers.filter((number) => number < last), last].slice(-revisionsMax);

/** Returns the form that the install scripts read, such as `1:0f3a…,2:9c41…`. */
export const formatAncestors = (ancestors: readonly Revision[]): string =>
  ancestors.map(({ number, id }) => `${number}:${id}`).join(',');
