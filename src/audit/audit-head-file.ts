import { mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { realFileSystem, writeFileAtomically } from '@metad/raft';
import { z } from 'zod';
import { parseJson } from '@metad/foundation';
import { AUDIT_EVENT_KINDS } from '@metad/diagnosis/audit/audit-event.js';

const FILE_NAME = 'heads.json';

const headsSchema = z.object({
  version: z.literal(1),
  incarnation: z.string(),
  /** Identifies the run of the database server, and the table, that last held these rows. */
  origin: z.string(),
  links: z.partialRecord(
    z.enum(AUDIT_EVENT_KINDS),
    z.object({ place: z.int().min(0), hash: z.string() }),
  ),
});

/** The newest committed row of each of a node's audit chains. */
export type AuditHeads = z.infer<typeof headsSchema>;

/**
 * Keeps the heads of the audit chains outside the database, so that a node notices lost rows even
 * after a restart. Errors are reported and not thrown, because auditing must go on without the file.
 * The file is `audit/heads.json` in the data directory.
 */
export class AuditHeadFile {
  constructor(
    private readonly directory: string,
    private readonly onError: (error: unknown) => void,
  ) {}

  async read(): Promise<AuditHeads | null> {
    try {
      return headsSchema.parse(parseJson(await readFile(join(this.directory, FILE_NAME), 'utf8')));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') this.onError(error);
      return null;
    }
  }

  async write(heads: AuditHeads): Promise<void> {
    try {
      await mkdir(this.directory, { recursive: true, mode: 0o700 });
      const bytes = Buffer.from(JSON.stringify(heads));
      await writeFileAtomically(realFileSystem, this.directory, FILE_NAME, bytes);
    } catch (error) {
      this.onError(error);
    }
  }
}
