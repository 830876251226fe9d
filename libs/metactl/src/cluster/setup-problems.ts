/**
 * Compares the revisions that the members report with each other's files, and with the folder of a set-up.
 *
 * A node's revision is the last one that changed that node's files, so a change that concerns only the broker leaves
 * no node behind. The check does not see the brokers' files, the services, Prometheus, `jobs.conf` or the systemd
 * units. On Kubernetes, a revision covers the Secrets but not the chart's values.
 */
import type { RevisionReport } from '@metad/settings/revision-stamp.js';
import type { Revisions } from '@metad/setup/revisions.js';

export interface MemberRevision {
  readonly node: string;
  /** The release of the member, or null if the member does not answer. */
  readonly version: string | null;
  readonly setup: RevisionReport | null;
}

/** With `upTo`, the changes after that revision need not be installed yet. */
export function findSetupProblems(
  members: readonly MemberRevision[],
  folder: Revisions | null,
  upTo: number | undefined,
): string[] {
  const problems = members.flatMap((member) => findMemberProblem(member, folder, upTo) ?? []);
  if (folder === null || upTo !== undefined) return problems;
  const absent = Object.keys(folder.nodes).filter(
    (name) => !members.some(({ node }) => node === name),
  );
  return [...problems, ...absent.map((node) => `${node} is in the folder, but is not a member`)];
}

function findMemberProblem(
  member: MemberRevision,
  folder: Revisions | null,
  upTo: number | undefined,
): string | null {
  const { node, version, setup } = member;
  if (version === null) return `${node} is down or does not answer`;
  if (setup === null)
    return `${node} reports no revision: install its files from a folder that this release has updated`;
  const ofCopy = folder && findCopyProblem(member, folder);
  if (ofCopy !== null) return ofCopy;
  const { installed, used, needs, differing } = setup;
  const uses = used === null ? 'uses no known revision' : `uses revision ${used.number}`;
  const numbers = new Map(Object.entries(folder?.nodes ?? {})).get(node);
  const required = numbers?.findLast((number) => number <= (upTo ?? Infinity)) ?? 0;
  if (installed.number < required)
    return `${node} is behind: it ${uses} and needs revision ${required}, so install its files`;
  if (differing.length > 0)
    return `on ${node}, these files are unreadable or differ from revision ${installed.number}: ${differing.join(', ')}; move any edit into the set-up, or install the node's files with --replace`;
  if (needs !== null)
    return `${node} is behind: it ${uses} and its files have ${used?.number === installed.number ? 'changed' : `revision ${installed.number}`}, so ${needs} it`;
  if (folder !== null && numbers === undefined && upTo === undefined)
    return `${node} is a member, but is not in the folder`;
  return null;
}

/** Returns why the folder is not the copy of the set-up from which a member has its files, or null. */
export function findCopyProblem({ node, setup }: MemberRevision, folder: Revisions): string | null {
  if (setup === null) return null;
  if (setup.id !== folder.setup) return `${node} has the files of another set-up`;
  const { number, id } = setup.installed;
  const latest = folder.ancestors.at(-1)?.number ?? 0;
  const remedy = `go on with the copy whose revisions.json has the id ${id}`;
  if (number > latest)
    return `${node} has revision ${number}, so this copy of the folder, which ends at ${latest}, is older or has forked: ${remedy}`;
  return folder.ancestors.some((own) => own.number === number && own.id !== id)
    ? `${node} has another revision ${number}, so this copy of the folder has forked: ${remedy}, and repeat this copy's changes there`
    : null;
}
