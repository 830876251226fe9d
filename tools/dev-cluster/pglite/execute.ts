import type { PGlite } from '@electric-sql/pglite';

/** Executes protocol messages in order and returns the bytes of their responses. */
export async function execute(database: PGlite, ...messages: Uint8Array[]): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for (const message of messages) {
    // Each chunk is copied because it is a view of memory that PGlite reuses.
    await database.execProtocolRawStream(message, {
      onRawData: (chunk) => chunks.push(Buffer.from(chunk)),
    });
  }
  return Buffer.concat(chunks);
}
