import { createPrivateKey } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from '../common/logger.js';
import type { HttpSettings } from '@metad/settings/configuration.js';
import { pollFileForChanges } from '@metad/settings/poll-file.js';
import {
  createCertificateReader,
  parsePemCertificates,
} from '@metad/settings/files/pem-certificates.js';
import { readPemFile } from '@metad/settings/files/text-file.js';
import { ClientAuthorityTracker } from './client-authority-tracker.js';

/** The paths of the TLS files, or their contents. */
type TlsFiles = NonNullable<HttpSettings['tls']>;

/** Holds the contents of the HTTPS files, and replaces them only with a complete and matching set. */
export class HttpsFiles {
  current: TlsFiles;
  readonly chain = createCertificateReader(() => this.current.cert);
  readonly authorities = createCertificateReader(() => this.current.ca);
  readonly clients = new ClientAuthorityTracker(this.authorities);
  /** Called after `current` has changed. */
  onReload = (): void => undefined;
  /** Stops watching the files. */
  readonly close: () => void;
  private loggedReason: string | null = null;

  constructor(
    private readonly paths: TlsFiles,
    private readonly logger: Pick<Logger, 'info' | 'error'>,
  ) {
    const files = Object.values(paths).filter((path) => path !== null);
    this.close = pollFileForChanges(files, () => this.reload());
    this.current = readFiles(paths);
  }

  reload(): void {
    const { paths, logger } = this;
    try {
      const found = readFiles(paths);
      const hasChanged = !isDeepStrictEqual(found, this.current);
      if (hasChanged) checkFiles(paths, found);
      else if (this.loggedReason === null) return;
      this.current = found;
      this.loggedReason = null;
      this.onReload();
      logger.info({ file: paths.cert }, 'reloaded the TLS certificate');
    } catch (error) {
      const { message: reason } = error as Error;
      if (reason === this.loggedReason) return;
      this.loggedReason = reason;
      logger.error(
        { reason },
        'failed to reload the TLS certificate; the previous one is still in use',
      );
    }
  }
}

const readFiles = ({ cert, key, ca }: TlsFiles): TlsFiles => ({
  cert: readPemFile(cert),
  key: readPemFile(key),
  ca: ca === null ? null : readPemFile(ca),
});

/** OpenSSL by itself accepts a key of another type than the certificate's, and any text as `ca`. */
function checkFiles(paths: TlsFiles, { cert, key, ca }: TlsFiles): void {
  const [own] = parseFile(paths.cert, 'certificate', () => parsePemCertificates(cert));
  if (own === undefined) throw new Error(`${paths.cert} contains no certificate`);
  if (!own.checkPrivateKey(parseFile(paths.key, 'key', () => createPrivateKey(key))))
    throw new Error(`${paths.key} is not the key of the certificate in ${paths.cert}`);
  if (
    ca !== null &&
    parseFile(paths.ca, 'certificate', () => parsePemCertificates(ca)).length === 0
  )
    throw new Error(`${paths.ca} contains no certificate`);
  createSecureContext({ cert, key, ...(ca !== null && { ca }) });
}

function parseFile<Result>(path: string | null, content: string, parse: () => Result): Result {
  try {
    return parse();
  } catch (cause) {
    throw new Error(`${path} has an incomplete or invalid ${content}`, { cause });
  }
}
