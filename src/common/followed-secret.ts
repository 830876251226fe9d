import { followFile } from '../config/followed-file.js';
import { environmentSchema, type Configuration } from '../config/configuration.js';
import type { Logger } from './logger.js';
import { readSecret } from '../config/secrets.js';

/** Hands on the node secrets of a file when it changes; a faulty file changes nothing. */
export function followNodeSecret(
  { nodeSecretFile: file }: Configuration,
  logger: Logger,
  take: (secrets: readonly string[]) => void,
): () => void {
  if (file === null) return () => undefined;
  return followFile(file, () => {
    try {
      const secrets = environmentSchema.shape.METAD_NODE_SECRET.parse(readSecret(file)) ?? [];
      take(secrets);
      logger.info({ file, count: secrets.length }, 'node secrets read again');
    } catch (error) {
      logger.error({ file, reason: (error as Error).message }, 'node secrets stay as they were');
    }
  });
}
