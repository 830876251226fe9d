import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseJson } from '@metad/foundation';
import { revisionReportSchema } from '@metad/settings/revision-stamp.js';
import { FILE_BYTES_MAX, readTextFile } from '@metad/settings/files/text-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { SetupFolder } from '@metad/setup/folder.js';
import { REVISIONS_PATH, revisionsSchema, type Revisions } from '@metad/setup/revisions.js';
import { subcommandWithRequestTimeout, timeoutOf } from '../action.js';
import { booleanFlag, integerFlag, timeSpanFlag } from '../flags.js';
import { connectSecretCluster } from '../secrets/secret-cluster.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { printCheckResult } from './check.js';
import { findRemovedKeysInUse } from './removed-field-keys.js';
import { findCopyProblem, findSetupProblems, type MemberRevision } from './setup-problems.js';

const pollMs = 500;
const HOW_TO_REVOKE =
  'to revoke anyway, run the remaining commands, which can lock these members out until they have their files';

const FLAGS = {
  revision: integerFlag(
    '<n>',
    "require only the folder's changes up to this revision, as is needed before a later one revokes a secret",
    1,
    Number.MAX_SAFE_INTEGER,
  ),
  copyOnly: booleanFlag(
    'fail only if a member that answers has files from a later or forked copy of the folder',
  ),
  within: timeSpanFlag('ms', 'repeat a check that fails for this long (default: 0)', 0, 3_600_000),
};

export const checkSetupRevisions = subcommandWithRequestTimeout(
  FLAGS,
  async (session, flags, path?: string) => {
    const { revision, copyOnly, within = 0 } = flags;
    if (path === undefined && (revision !== undefined || copyOnly))
      throw new UsageError('--revision and --copy-only need the folder of the set-up');
    const folder = path === undefined ? null : readRevisions(path);
    const latest = folder?.ancestors.at(-1)?.number ?? 0;
    if (revision !== undefined && revision > latest)
      throw new UsageError(`the folder has no revision ${revision}; its latest one is ${latest}`);
    const findProblems = async (): Promise<string[]> => {
      const members = await fetchMemberRevisions(session);
      return copyOnly && folder !== null
        ? members.flatMap((member) => findCopyProblem(member, folder) ?? [])
        : findSetupProblems(members, folder, revision);
    };
    const endsAt = performance.now() + within;
    let problems = await findProblems();
    while (problems.length > 0 && performance.now() < endsAt) {
      await sleep(pollMs);
      problems = await findProblems();
    }
    const cluster = connectSecretCluster(session, timeoutOf(flags));
    const keyProblems =
      path === undefined || copyOnly
        ? []
        : await findRemovedKeysInUse(new SetupFolder(path), cluster);
    const mayRevoke = revision !== undefined && keyProblems.length === 0;
    if (problems.length > 0 && mayRevoke) problems.push(HOW_TO_REVOKE);
    printCheckResult(session, 'setup', [...keyProblems, ...problems]);
  },
);

function readRevisions(folder: string): Revisions {
  const path = join(folder, REVISIONS_PATH);
  try {
    return revisionsSchema.parse(parseJson(readTextFile(path, FILE_BYTES_MAX.setup)));
  } catch (error) {
    const { code = 'it is damaged' } = error as NodeJS.ErrnoException;
    throw new UsageError(
      `cannot read ${path} (${code}); name the folder of metad init, and run metad setup update if an earlier release wrote it`,
    );
  }
}

async function fetchMemberRevisions(session: MetactlSession): Promise<MemberRevision[]> {
  const nodes = await session.nodes();
  const answers = await session.among(nodes, 'node', 'describe');
  return nodes.map((node) => {
    const { version, setup } = answers.find((answer) => answer.node === node)?.reply ?? {};
    return {
      node,
      version: typeof version === 'string' ? version : null,
      setup: revisionReportSchema.safeParse(setup).data ?? null,
    };
  });
}
