import { existsSync, writeFileSync } from 'node:fs';
import { releases } from '../fixtures/releases.js';

/** The highest feature level that has been released. */
export const releasedLevel = Math.max(...releases.map(({ featureLevel }) => featureLevel ?? 0));

/**
 * Writes the golden file of an unreleased feature level if the file is missing. To regenerate such
 * a file, delete it. Throws if the missing file belongs to a released level.
 */
export async function createUnreleased(
  path: string,
  level: number,
  generate: () => string | Promise<Uint8Array>,
): Promise<void> {
  if (existsSync(path)) return;
  if (level <= releasedLevel) {
    throw new Error(`${path} belongs to the released feature level ${level}; restore it from git`);
  }
  writeFileSync(path, await generate());
}
