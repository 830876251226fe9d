/** Warns if the way in which a folder is kept exposes its secrets, or would lose them. */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { RECORD_PATH, SECRETS_PATH, type SetupFolder } from './folder.js';
import type { SetupFile } from './setup-file.js';
import { localPath } from './steps.js';

const gitMsMax = 10_000;
const ADVICE = 'see "Keep the folder as a team" in docs/operations/production.md';

export const findFolderWarnings = (
  folder: SetupFolder,
  derived: readonly SetupFile[],
): string[] => [...findModeWarnings(folder, derived), ...findGitWarnings(folder.path)];

function findModeWarnings(folder: SetupFolder, derived: readonly SetupFile[]): string[] {
  const isPrivate = ({ mode }: { readonly mode: number }): boolean => (mode & 0o077) === 0;
  const secretPaths = [
    SECRETS_PATH,
    RECORD_PATH,
    ...derived.filter(isPrivate).map(({ path }) => path),
  ];
  const replaced = folder.has('replaced')
    ? readdirSync(join(folder.path, 'replaced'), { recursive: true, encoding: 'utf8' })
    : [];
  const open = [...secretPaths, ...replaced.map((path) => `replaced/${path}`)].filter((path) => {
    const stats = statSync(join(folder.path, path), { throwIfNoEntry: false });
    return stats?.isFile() === true && !isPrivate(stats);
  });
  if (open.length === 0) return [];
  return [
    `the modes of files with secrets, such as ${open[0]}, give other users access; run chmod -R go= ${localPath({ folder: folder.path })}, and rotate the secrets if somebody may have read them`,
  ];
}

function findGitWarnings(folder: string): string[] {
  const repository = findRepository(realpathSync(folder));
  if (repository === null) return [];
  const git = (...args: string[]) =>
    spawnSync('git', [...args, '--', SECRETS_PATH], {
      cwd: folder,
      encoding: 'utf8',
      timeout: gitMsMax,
    });
  // Git reports a file as ignored only if the file is not tracked. Any other status means that git has failed.
  const { status } = git('check-ignore', '--quiet');
  if (status !== 1)
    return [
      `the folder is in the git repository ${repository}, but its .gitignore keeps every file out, so a commit is no copy of the set-up; move the folder out and keep an encrypted archive of it; ${ADVICE}`,
    ];
  // A filter such as git-crypt encrypts the files that it is given.
  if (!/: (unspecified|unset|lfs)$/m.test(git('check-attr', 'filter').stdout)) return [];
  return [
    `the git repository ${repository} stores the folder's secrets unencrypted; take the folder out of it, and rotate the secrets if they were committed; ${ADVICE}`,
  ];
}

function findRepository(directory: string): string | null {
  if (existsSync(join(directory, '.git'))) return directory;
  return dirname(directory) === directory ? null : findRepository(dirname(directory));
}
