import { existsSync, readdirSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { FileDiskIdentity, realFileSystem } from '@metad/raft';

const RESTORED = 'restored';

const listNodes = (folder: string): string[] =>
  readdirSync(folder).filter((name) => /^n\d+$/.test(name));

async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to);
  for (const path of [to, from]) await realFileSystem.syncDirectory(dirname(path));
}

/**
 * The files of a change of the layout. They lie in one folder, whose name tells the next start how
 * far an interrupted change has come:
 *
 * 1. `layout-preparation` receives the backup and the restored directory. The writes may be paused.
 * 2. `layout-exchange` receives the former directories, and the restored one then becomes `n1`.
 * 3. `former-layout-1` remains once the new cluster is ready.
 */
export class LayoutFolders {
  readonly backup: string;
  readonly restored: string;
  private readonly preparation: string;
  private readonly exchange: string;

  constructor(
    private readonly dataDir: string,
    private readonly move = renameDurably,
  ) {
    this.preparation = join(dataDir, 'layout-preparation');
    this.exchange = join(dataDir, 'layout-exchange');
    this.backup = join(this.preparation, 'backup');
    this.restored = join(this.preparation, RESTORED);
  }

  get isPreparing(): boolean {
    return existsSync(this.preparation);
  }

  get isExchanging(): boolean {
    return existsSync(this.exchange);
  }

  /** Returns the members before the change, or null if no cluster has been founded. */
  readMembers(): string[] | null {
    const folder = this.isExchanging ? this.exchange : this.dataDir;
    const [newest] = listNodes(folder)
      .flatMap((node) => FileDiskIdentity.read(join(folder, node))?.members ?? [])
      .sort((a, b) => b.former.length - a.former.length || b.asOf - a.asOf);
    if (newest === undefined) return null;
    return Object.keys(newest.disks).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  }

  async prepare(): Promise<void> {
    await mkdir(this.preparation, { mode: 0o700 });
    await realFileSystem.syncDirectory(this.dataDir);
  }

  discard(): Promise<void> {
    return rm(this.preparation, { recursive: true, force: true });
  }

  /** Replaces the directories of the stopped nodes. The first rename decides the change. */
  async commit(): Promise<void> {
    await rm(this.backup, { recursive: true });
    await this.move(this.preparation, this.exchange);
    await this.completeExchange();
  }

  /** Does nothing unless a decided change still has directories to move. */
  async completeExchange(): Promise<void> {
    const { dataDir, exchange } = this;
    if (!existsSync(join(exchange, RESTORED))) return;
    for (const node of listNodes(dataDir))
      await this.move(join(dataDir, node), join(exchange, node));
    await this.move(join(exchange, RESTORED), join(dataDir, 'n1'));
  }

  /** Ends the change, and returns the folder that holds the former directories. */
  async finish(): Promise<string> {
    const former = this.unusedPath('former-layout');
    await this.move(this.exchange, former);
    return former;
  }

  private unusedPath(name: string): string {
    for (let number = 1; ; number += 1) {
      const path = join(this.dataDir, `${name}-${number}`);
      if (!existsSync(path)) return path;
    }
  }
}
