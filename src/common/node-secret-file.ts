import { statSync } from 'node:fs';
import { pollFileForChanges } from '@metad/settings/poll-file.js';
import { environmentSchema, type Configuration } from '@metad/settings/configuration.js';
import type { Logger } from './logger.js';
import { readNodeSecret } from '@metad/settings/secrets.js';

/**
 * Reloads the node secrets whenever their file changes. An invalid file is logged and ignored.
 * Returns a function that stops watching.
 */
export function watchNodeSecretFile(
  { nodeSecretFile: file }: Configuration,
  logger: Logger | null,
  take: (secrets: readonly string[]) => void,
): () => void {
  if (file === null) return () => undefined;
  const reload = (): void => {
    try {
      const text = readNodeSecret(file, (reason) =>
        logger?.warn({ variable: 'METAD_NODE_SECRET_FILE', reason }, 'configuration warning'),
      );
      const secrets = environmentSchema.shape.METAD_NODE_SECRET.parse(text) ?? [];
      take(secrets);
      logger?.info({ file, count: secrets.length }, 'reloaded the node secrets');
    } catch (error) {
      logger?.error(
        { file, reason: (error as Error).message },
        'failed to reload the node secrets; the previous ones are still in use',
      );
    }
  };
  // The settings were read at the start, and the node may have waited long for its broker since.
  if (hasChangedSinceStart(file)) reload();
  return pollFileForChanges(file, reload);
}

function hasChangedSinceStart(file: string): boolean {
  try {
    const stats = statSync(file);
    return stats.isFile() && stats.ctimeMs >= performance.timeOrigin;
  } catch {
    return false;
  }
}
