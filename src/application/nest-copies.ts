/**
 * Nest identifies providers and exceptions by their classes, so an application and the server must
 * load the same copy of it. package.json accepts a range of versions, which lets a package manager
 * install one copy for both. They are not peer dependencies, because a project that passes no Nest
 * components to `serve()` may use any version of Nest, and some package managers install no peers.
 */
import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';

const SHARED_PACKAGES = ['@nestjs/common', '@nestjs/core', '@nestjs/cqrs', '@nestjs/microservices'];

export class DuplicateNestError extends Error {}

/** Throws if the script `program` and the server load different copies of a Nest package. */
export function requireOneCopyOfNest(program: string): void {
  const duplicates = SHARED_PACKAGES.flatMap((name) => {
    const application = locatePackage(name, program);
    const server = locatePackage(name, import.meta.filename);
    const isDuplicate = application !== null && server !== null && application !== server;
    return isDuplicate ? [`${application} and ${server}`] : [];
  });
  if (duplicates.length === 0) return;
  throw new DuplicateNestError(
    `the application and metad load different copies of Nest (${duplicates.join('; ')}), so they cannot share ` +
      'providers or exceptions; install versions that the package.json of @metad/server accepts, and run npm dedupe',
  );
}

/** Returns the file that `importer` loads for a package, or null if it cannot load the package. */
function locatePackage(name: string, importer: string): string | null {
  try {
    // Node.js accepts a script without its extension, as in `node dist/main`.
    const script = createRequire(import.meta.url).resolve(resolve(importer));
    return realpathSync(createRequire(script).resolve(name));
  } catch {
    return null;
  }
}
