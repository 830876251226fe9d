import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { repository, runIn } from '../../../fixtures/packages.js';

interface Manifest {
  readonly dependencies?: Readonly<Record<string, string>>;
}

/** `@metad/client` packed as it would be published, for installing outside this repository. */
export class PackedClient {
  private readonly folders: string[] = [];

  constructor(readonly tarball: string) {}

  /**
   * Creates a folder that contains only the client package, its declared dependencies and the
   * packages in `others`. They are copied from this repository, so no registry is needed.
   */
  newFolder(...others: readonly string[]): string {
    const folder = this.newEmptyFolder();
    const installed = join(folder, 'node_modules/@metad/client');
    mkdirSync(installed, { recursive: true });
    runIn(folder, 'tar', ['-xzf', this.tarball, '-C', installed, '--strip-components=1']);
    copyDependencies(installed, folder);
    for (const name of others) copyPackage(name, folder);
    return folder;
  }

  newEmptyFolder(): string {
    const folder = mkdtempSync(join(tmpdir(), 'metad-package-'));
    this.folders.push(folder);
    return folder;
  }

  remove(): void {
    for (const folder of this.folders) rmSync(folder, { recursive: true, force: true });
  }
}

/** Copies only declared dependencies, so that importing an undeclared one fails. */
function copyDependencies(from: string, folder: string): void {
  const manifest = JSON.parse(readFileSync(join(from, 'package.json'), 'utf8')) as Manifest;
  for (const name of Object.keys(manifest.dependencies ?? {})) {
    // A nested dependency was copied with its parent, but its own dependencies may be hoisted.
    const nested = findNested(name, from, folder);
    if (nested === null) copyPackage(name, folder);
    else copyDependencies(nested, folder);
  }
}

/** Looks for a package as Node does, from `from` up to, but not including, the project folder. */
function findNested(name: string, from: string, folder: string): string | null {
  for (let parent = from; parent !== folder; parent = dirname(parent)) {
    const candidate = join(parent, 'node_modules', name);
    if (existsSync(candidate)) return candidate;
  }
  return null;
}

function copyPackage(name: string, folder: string): void {
  const target = join(folder, 'node_modules', name);
  if (existsSync(target)) return;
  cpSync(join(repository, 'node_modules', name), target, { recursive: true });
  copyDependencies(target, folder);
}
