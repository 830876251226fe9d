import { randomBytes } from 'node:crypto';
import { readWholeFile, writeFileAtomically, type FileSystem } from '../file-system-port.js';
import type { DiskIdentity, MemberList } from '../identity-port.js';
import { toDirectoryError } from './directory-error.js';
import { DirectoryError, LOST_DATA_FILE_RECOVERY_ADVICE } from './directory-stamp.js';
import { realFileSystem } from './real-file-system.js';

const NAME = 'identity';
/**
 * Name of the file that records how recent the stored member list is. The file holds the log index,
 * in the system partition, at which the list was current. A cluster gets a new incarnation id when
 * it is restored or recovered, so the file also holds the incarnation id for that index and all
 * earlier incarnation ids.
 */
const AS_OF = 'identity.as-of';
/** Name of the file that keeps a node from starting with this directory. It holds the reason. */
const SUPERSEDED = 'superseded';
const SHAPE = /^[0-9a-f]{24}\n([A-Za-z0-9_-]{1,64} [0-9a-f]{24}\n)*(![0-9a-f]{24}\n)*$/;

/**
 * Stores disk ids (random ids that identify data directories) in the file `identity`. The first
 * line is this directory's own id. Each following line holds a member's node name and disk id. The
 * last lines start with `!` and hold the ids of disks that were removed from the cluster.
 */
export class FileDiskIdentity implements DiskIdentity {
  private constructor(
    private readonly directory: string,
    private readonly fileSystem: FileSystem,
    readonly own: string,
    private known: MemberList | null,
    public forgotten: ReadonlySet<string> = new Set(),
  ) {}

  get members(): MemberList | null {
    return this.known;
  }

  get superseded(): string | null {
    const reason = readTextFile(this.directory, SUPERSEDED, this.fileSystem);
    if (reason === null) return null;
    const file = `${this.directory}/${SUPERSEDED}`;
    return `${reason.trimEnd()}. (This was recorded earlier, in ${file}.)`;
  }

  markSuperseded(reason: string): Promise<void> {
    const bytes = Buffer.from(`${reason}\n`);
    return writeFileAtomically(this.fileSystem, this.directory, SUPERSEDED, bytes);
  }

  /**
   * Reads the identity file, or returns null if it does not exist. Throws `DirectoryError` if the
   * file is damaged or unreadable.
   */
  static read(directory: string, fileSystem: FileSystem = realFileSystem): FileDiskIdentity | null {
    const text = readTextFile(directory, NAME, fileSystem);
    if (text === null) return null;
    if (!SHAPE.test(text)) {
      const message =
        `${directory}/${NAME} is damaged: its first line must hold 24 hex digits. Restore the file ` +
        'from the original disk or from any copy of the directory (that line never changes); ' +
        `metactl log verify shows the expected value. ${LOST_DATA_FILE_RECOVERY_ADVICE}`;
      throw new DirectoryError('IDENTITY_DAMAGED', message);
    }
    const [own = '', ...lines] = text.trimEnd().split('\n');
    const forgotten = lines.filter((line) => line.startsWith('!')).map((line) => line.slice(1));
    const known = lines.slice(0, lines.length - forgotten.length);
    const disks = Object.fromEntries(known.map((line) => line.split(' ') as [string, string]));
    const age = (readTextFile(directory, AS_OF, fileSystem) ?? '').split(' ');
    const [asOf, incarnation, ...former] = age;
    const list = { disks, asOf: Number(asOf) || 0, incarnation: incarnation || null, former };
    const members = known.length === 0 ? null : list;
    return new FileDiskIdentity(directory, fileSystem, own, members, new Set(forgotten));
  }

  /**
   * Generates and durably stores a random disk id for a new data directory. Throws `DirectoryError`
   * if the directory already contains a log, because the other nodes then know the directory by its
   * old id, and a new id would not match.
   */
  static async create(
    directory: string,
    hasLog: boolean,
    fileSystem: FileSystem = realFileSystem,
  ): Promise<FileDiskIdentity> {
    if (hasLog) {
      const message = `${directory}/${NAME} is missing, although the directory holds a log`;
      const remedy = `restore the file; metactl log verify shows the expected value. ${LOST_DATA_FILE_RECOVERY_ADVICE}`;
      throw new DirectoryError('IDENTITY_DAMAGED', `${message}: ${remedy}`);
    }
    const own = randomBytes(12).toString('hex');
    const identity = new FileDiskIdentity(directory, fileSystem, own, null);
    await identity.write(null, identity.forgotten);
    return identity;
  }

  async remember(reported: MemberList, forgotten: readonly string[] = []): Promise<void> {
    const { known } = this;
    const gone = new Set([...this.forgotten, ...forgotten]);
    const isOlder = known?.incarnation === reported.incarnation && reported.asOf < known.asOf;
    const members = isOlder ? known : reported;
    if (
      formatMemberLines(members) !== formatMemberLines(known) ||
      gone.size !== this.forgotten.size
    ) {
      await this.write(members, gone);
    }
    this.forgotten = gone;
    if (formatListVersion(members) !== formatListVersion(known)) {
      // Write the member list first and its log index second. A crash in between then makes the
      // list look older than it is, never newer.
      await writeFileAtomically(
        this.fileSystem,
        this.directory,
        AS_OF,
        Buffer.from(formatListVersion(members)),
      );
    }
    this.known = members;
  }

  private write(members: MemberList | null, forgotten: ReadonlySet<string>): Promise<void> {
    const gone = [...forgotten].map((disk) => `!${disk}\n`).join('');
    const bytes = Buffer.from(`${this.own}\n${formatMemberLines(members)}${gone}`);
    return writeFileAtomically(this.fileSystem, this.directory, NAME, bytes);
  }
}

const formatMemberLines = (members: MemberList | null): string =>
  Object.entries(members?.disks ?? {})
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map((disk) => `${disk.join(' ')}\n`)
    .join('');

/**
 * Formats the contents of the file `identity.as-of`, which records how recent the member list is.
 * Returns '' if neither the list's log index nor its incarnation is known.
 */
const formatListVersion = (members: MemberList | null): string =>
  members === null || (members.asOf === 0 && members.incarnation === null)
    ? ''
    : [members.asOf, members.incarnation, ...members.former].join(' ');

function readTextFile(directory: string, name: string, fileSystem: FileSystem): string | null {
  try {
    const bytes = readWholeFile(fileSystem, `${directory}/${name}`);
    return bytes === null ? null : Buffer.from(bytes).toString('utf8');
  } catch (error) {
    throw toDirectoryError(error, directory);
  }
}
