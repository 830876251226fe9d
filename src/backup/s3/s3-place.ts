import { createHash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { mkdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { realFileSystem, writeWhole } from '@metad/raft';
import { hashFile, type HashedFile } from '../file-hash.js';
import { BackupFault, MANIFEST, openManifest, type BackupManifest } from '../manifest.js';
import { S3Objects, type S3Environment } from './s3-objects.js';

/**
 * Where the backup of a place is put together: in the place itself, or, for `s3://bucket/prefix`,
 * in a folder that the next run finds again, below METAD_BACKUP_STAGING or in the user's cache.
 */
export function madeIn(
  place: string,
  secret = '',
  env: S3Environment = process.env,
): { readonly directory: string; readonly remote: S3Place | null } {
  const remote = S3Place.at(place, secret, env);
  if (remote === null) return { directory: place, remote };
  const cache = env['XDG_CACHE_HOME'] || join(homedir(), '.cache');
  const name = createHash('sha256').update(place).digest('hex').slice(0, 16);
  const directory = join(env['METAD_BACKUP_STAGING'] || join(cache, 'metad-backup'), name);
  return { directory, remote };
}

/** A backup in an object store. It is made, checked and read in a folder of this machine. */
export class S3Place {
  private readonly objects: S3Objects;
  /** The manifest there, as it was seen last; null when there was none. */
  private seen: string | null = null;

  /** Null when `place` is a path. */
  static at(place: string, secret = '', env: S3Environment = process.env): S3Place | null {
    return place.startsWith('s3://') ? new S3Place(place, secret, env) : null;
  }

  private constructor(
    readonly address: string,
    private readonly secret: string,
    env: S3Environment,
  ) {
    this.objects = new S3Objects(address, env);
  }

  /** Null when there is none. */
  async sealed(): Promise<string | null> {
    this.seen = await this.objects.text(MANIFEST);
    return this.seen;
  }

  /**
   * Brings a folder up to the backup that is there. A newer one in the folder, of a run that could
   * not send it, stays. Throws `BackupFault`.
   */
  async fetch(folder: string): Promise<void> {
    const sealed = await this.sealed();
    if (sealed === null) return;
    const own = await readFile(join(folder, MANIFEST), 'utf8').catch(() => null);
    if (own === sealed) return;
    const there = openManifest(sealed, this.secret);
    const here = own === null ? null : openManifest(own, this.secret);
    const isNewer = here?.incarnation === there.incarnation && here.madeAt > there.madeAt;
    if (isNewer) return;
    await this.bring(folder, there);
    await writeWhole(realFileSystem, folder, MANIFEST, Buffer.from(sealed));
  }

  /** Files that the folder has already, by their size, are not asked for. */
  async bring(folder: string, { files }: BackupManifest): Promise<void> {
    for (const [path, file] of Object.entries(files)) {
      const size = await stat(join(folder, path)).catch(() => null);
      if (size?.size !== file.bytes) await this.download(path, join(folder, path), file);
    }
  }

  private async download(name: string, path: string, { sha256 }: HashedFile): Promise<void> {
    const reply = await this.objects.read(name);
    if (reply === null) throw new BackupFault(`${name} is missing in ${this.address}`);
    await mkdir(dirname(path), { recursive: true });
    const temporary = `${path}.tmp`;
    const body = reply.body ?? new Blob([]).stream();
    await pipeline(Readable.fromWeb(body), createWriteStream(temporary));
    if (hashFile(realFileSystem, temporary).sha256 !== sha256) {
      await rm(temporary);
      throw new BackupFault(`${name} in ${this.address} is damaged: its checksum differs`);
    }
    await rename(temporary, path);
  }

  /** Sends what is new in a folder, the manifest last, and then removes what it does not name. */
  async send(folder: string): Promise<void> {
    const before = this.seen;
    if ((await this.sealed()) !== before) {
      const message = `somebody else has made a backup in ${this.address} meanwhile`;
      throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
    }
    const held = before === null ? {} : openManifest(before, this.secret).files;
    const sealed = await readFile(join(folder, MANIFEST), 'utf8');
    const { files } = openManifest(sealed, this.secret);
    for (const [path, { sha256 }] of Object.entries(files)) {
      if (held[path]?.sha256 === sha256) continue;
      await this.objects.writeFile(path, join(folder, path), sha256);
    }
    await this.objects.write(MANIFEST, sealed, createHash('sha256').update(sealed).digest('hex'));
    this.seen = sealed;
    for (const name of await this.objects.list()) {
      const isOurs = /^(archive|snapshots)\//.test(name);
      if (isOurs && !Object.hasOwn(files, name)) await this.objects.remove(name);
    }
  }
}
