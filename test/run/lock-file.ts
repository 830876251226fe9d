/** Finds the direct dependencies that a change of `package-lock.json` affects. */

interface LockedPackage {
  readonly version?: string;
  readonly integrity?: string;
  readonly dependencies?: object;
  readonly devDependencies?: object;
  readonly optionalDependencies?: object;
  readonly peerDependencies?: object;
}

/** The entries of a lock file, by folder. The repository itself has the empty folder. */
export type LockedPackages = Readonly<Record<string, LockedPackage>>;

const isInstalled = (folder: string): boolean => folder.includes('node_modules/');
const nameOf = (folder: string): string => folder.replace(/^.*node_modules\//, '');

const dependenciesOf = (entry: LockedPackage): string[] =>
  Object.keys({
    ...entry.dependencies,
    ...entry.devDependencies,
    ...entry.optionalDependencies,
    ...entry.peerDependencies,
  });

/** Returns the folder from which Node loads `name` for the package in `folder`, if there is one. */
function resolve(packages: LockedPackages, folder: string, name: string): string | undefined {
  const candidate = `${folder && `${folder}/`}node_modules/${name}`;
  if (candidate in packages) return candidate;
  if (folder === '') return undefined;
  return resolve(
    packages,
    folder.slice(0, Math.max(0, folder.lastIndexOf('/node_modules/'))),
    name,
  );
}

/** Returns the direct dependencies that are among the `changed` folders, or depend on one. */
function dependentsOf(packages: LockedPackages, changed: readonly string[]): string[] {
  const users = new Map<string, string[]>();
  for (const [folder, entry] of Object.entries(packages)) {
    for (const name of dependenciesOf(entry)) {
      const used = resolve(packages, folder, name);
      if (used !== undefined) users.set(used, [...(users.get(used) ?? []), folder]);
    }
  }
  const affected = new Set(changed);
  const direct: string[] = [];
  // The iteration also visits the folders that it adds.
  for (const folder of affected) {
    for (const user of users.get(folder) ?? []) {
      if (isInstalled(user)) affected.add(user);
      else direct.push(nameOf(folder));
    }
  }
  return direct;
}

/** Returns the sorted names of the direct dependencies whose own code, or code below them, differs. */
export function changedDependencies(before: LockedPackages, after: LockedPackages): string[] {
  const contentOf = (entry: LockedPackage = {}): string => `${entry.version} ${entry.integrity}`;
  const changed = Object.keys({ ...before, ...after }).filter(
    (folder) => isInstalled(folder) && contentOf(before[folder]) !== contentOf(after[folder]),
  );
  return [...new Set([before, after].flatMap((lock) => dependentsOf(lock, changed)))].sort();
}
