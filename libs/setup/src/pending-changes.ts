/**
 * The changes that nobody has yet marked as installed, which the folder keeps in `pending.json`.
 *
 * The file has facts instead of commands. The folder has only the files of the latest revision, so the commands of
 * an earlier change would install the later changes too, in the wrong order. `NextSteps` therefore derives one
 * list of commands from all pending changes together.
 */
import { z } from 'zod';
import { describeChartChange } from './chart-change.js';
import type { Changes, WrittenRecord } from './folder.js';
import { listRevokingFiles } from './revocations.js';
import type { Setup } from './setup.js';

export const PENDING_PATH = 'pending.json';
/** Beyond this limit, the two oldest changes become one. */
const pendingChangesMax = 100;

const machineSchema = z.object({ name: z.string(), host: z.string() });
export type Machine = z.infer<typeof machineSchema>;

const changeSchema = z.object({
  revision: z.int(),
  /** The files that the change has written. */
  paths: z.array(z.string()),
  added: z.array(z.string()),
  removed: z.array(machineSchema),
  /** The files that have lost a secret or an authority. */
  revokingFiles: z.array(z.string()),
  /** The revision that all members must use before those files are installed, or null if there are none. */
  requiredRevision: z.int().nullable(),
  adoptsDatabase: z.boolean(),
  hasNewFieldKey: z.boolean(),
  /** Release 0.10 did not record this. */
  hasNewAccount: z.boolean().default(false),
  /** The values that the chart's file has lost, in the syntax of `helm --set`. */
  removedValues: z.array(z.string()),
  restartsPods: z.boolean(),
  restore: z.object({ from: z.string(), at: z.string().nullable() }).nullable(),
});
export type PendingChange = z.infer<typeof changeSchema>;
export type Restore = NonNullable<PendingChange['restore']>;

export const pendingSchema = z.object({ format: z.literal(1), changes: z.array(changeSchema) });

const union = (first: readonly string[], second: readonly string[]): string[] => [
  ...new Set([...first, ...second]),
];
const without = (nodes: readonly Machine[], others: readonly Machine[]): Machine[] =>
  nodes.filter(({ name }) => !others.some((other) => other.name === name));

interface Circumstances {
  readonly last: WrittenRecord | null;
  /** The derived files before the change. */
  readonly former: WrittenRecord['files'];
  readonly restore: Restore | null;
}

export function describeChange(
  setup: Setup,
  { changed, record }: Changes,
  { last, former, restore }: Circumstances,
): PendingChange {
  const revokingFiles = listRevokingFiles(former, record.files);
  const newestKey = setup.secrets['field-keys'].at(-1) ?? '';
  return {
    revision: record.revision,
    paths: changed.map(({ path }) => path),
    added: without(setup.nodes, last?.nodes ?? setup.nodes).map(({ name }) => name),
    removed: without(last?.nodes ?? [], setup.nodes),
    revokingFiles,
    requiredRevision: revokingFiles.length > 0 ? record.revision - 1 : null,
    adoptsDatabase: last === null,
    hasNewFieldKey:
      last !== null && !Object.values(last.files).some((text) => text.includes(newestKey)),
    hasNewAccount: hasNewAccount(former['broker.conf'], record.files['broker.conf']),
    ...describeChartChange(setup, former, record.files),
    restore,
  };
}

/** True if the broker's file imports from an account that it did not have before. */
function hasNewAccount(before: string | undefined, after = ''): boolean {
  const accountsOf = (text: string): string[] =>
    text.match(/(?<=\baccount"?: *"?)[^\s",}]+/g) ?? [];
  return before !== undefined && accountsOf(after).some((one) => !accountsOf(before).includes(one));
}

/** Returns one change whose steps are those of both changes. */
export function mergeChanges(earlier: PendingChange, later: PendingChange): PendingChange {
  const isAddedAgain = ({ name }: Machine): boolean => later.added.includes(name);
  const isRemovedAgain = (node: string): boolean => later.removed.some(({ name }) => name === node);
  const stillRemoved = without(earlier.removed, later.removed).filter((one) => !isAddedAgain(one));
  return {
    revision: later.revision,
    paths: union(earlier.paths, later.paths),
    added: union(earlier.added, later.added).filter((node) => !isRemovedAgain(node)),
    removed: [...stillRemoved, ...later.removed],
    revokingFiles: union(earlier.revokingFiles, later.revokingFiles),
    requiredRevision: later.requiredRevision ?? earlier.requiredRevision,
    adoptsDatabase: earlier.adoptsDatabase || later.adoptsDatabase,
    hasNewFieldKey: earlier.hasNewFieldKey || later.hasNewFieldKey,
    hasNewAccount: earlier.hasNewAccount || later.hasNewAccount,
    removedValues: union(earlier.removedValues, later.removedValues),
    restartsPods: earlier.restartsPods || later.restartsPods,
    restore: later.restore ?? earlier.restore,
  };
}

export function addPendingChange(
  pending: readonly PendingChange[],
  change: PendingChange,
): PendingChange[] {
  // A run that continues an interrupted one has the same revision.
  const same = pending.filter(({ revision }) => revision >= change.revision);
  const all = [
    ...pending.filter(({ revision }) => revision < change.revision),
    [...same, change].reduce(mergeChanges),
  ];
  return all.length <= pendingChangesMax
    ? all
    : [all.slice(0, 2).reduce(mergeChanges), ...all.slice(2)];
}
