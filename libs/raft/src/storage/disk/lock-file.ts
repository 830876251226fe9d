import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { parseJson } from '@metad/foundation';
import { LockedError } from '../file-system-port.js';

/**
 * The contents of a lock file: the holder's process id, process start time and host name.
 *
 * Where possible, the holder also takes a flock(2) lock on the file. The kernel releases that lock
 * when the process ends, so it shows whether the holder is alive even from another container, in
 * which host names and process ids mean nothing.
 *
 * Otherwise, a lock left by a crash is detected by the absence of a process with that id and start
 * time. A holder on another host (on a shared volume) cannot be checked in this way. It is assumed
 * to be alive, and the error message names the file to remove.
 */
interface LockHolder {
  readonly pid: number;
  readonly started: string;
  readonly host: string;
  readonly nonce: string;
  /** True if the holder took a flock(2) lock. Absent in the lock files of older releases. */
  readonly flocked: boolean;
}

/**
 * The statfs(2) types of Linux file systems that only one kernel mounts at a time. A network file
 * system may not pass flock(2) locks between its clients.
 */
const LOCAL_FILE_SYSTEMS = new Set([
  0xef53, // ext2, ext3 and ext4
  0x58465342, // XFS
  0x9123683e, // Btrfs
  0x2fc12fc1, // ZFS
  0xf2f52010, // F2FS
  0x794c7630, // OverlayFS
  0x01021994, // tmpfs
]);

/**
 * Tries to take a flock(2) lock on an open file. Node.js has no such call, so the program `flock`
 * takes the lock on an inherited descriptor. The lock belongs to the open file and therefore lasts
 * until this process closes `descriptor`.
 */
function flock(
  path: string,
  descriptor: number,
  mode: 'exclusive' | 'shared',
): 'taken' | 'busy' | 'unsupported' {
  if (process.platform !== 'linux') return 'unsupported';
  if (!LOCAL_FILE_SYSTEMS.has(fs.statfsSync(dirname(path)).type)) return 'unsupported';
  const { status } = spawnSync('flock', ['-n', mode === 'shared' ? '-s' : '-x', '3'], {
    stdio: ['ignore', 'ignore', 'ignore', descriptor],
  });
  if (status === 0) return 'taken';
  return status === 1 ? 'busy' : 'unsupported';
}

/** Returns a process's start time as given in /proc, or '' if /proc is not available. */
function processStartTime(pid: number): string {
  try {
    const stat = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ')[19] ?? '';
  } catch {
    return '';
  }
}

function isProcessAlive(holder: LockHolder): boolean {
  if (holder.host !== hostname()) return true;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
  }
  return holder.started === '' || holder.started === processStartTime(holder.pid);
}

function readHolder(file: string | number): LockHolder | null {
  try {
    const holder = parseJson(fs.readFileSync(file, 'utf8')) as Partial<LockHolder>;
    const { pid, started, host, nonce } = holder;
    const whole = typeof pid === 'number' && typeof started === 'string';
    if (!whole || typeof host !== 'string' || typeof nonce !== 'string') return null;
    return { pid, started, host, nonce, flocked: holder.flocked === true };
  } catch {
    return null;
  }
}

/** Returns the holder of a lock file, or null if the file is unreadable or its holder has ended. */
function findLiveHolder(path: string): LockHolder | null {
  let descriptor: number;
  try {
    descriptor = fs.openSync(path, 'r');
  } catch {
    return null;
  }
  try {
    const holder = readHolder(descriptor);
    if (holder === null) return null;
    // The lock is shared, so that processes that check at the same time do not block each other.
    const attempt = holder.flocked ? flock(path, descriptor, 'shared') : 'unsupported';
    const isAlive = attempt === 'unsupported' ? isProcessAlive(holder) : attempt === 'busy';
    return isAlive ? holder : null;
  } finally {
    fs.closeSync(descriptor);
  }
}

const describeHolder = ({ pid, host }: LockHolder): string => `process ${pid} on ${host}`;

/** Describes the live process that holds the lock file, or returns null if there is none. */
export function describeLockHolder(path: string): string | null {
  const holder = findLiveHolder(path);
  return holder && describeHolder(holder);
}

/** Acquires the lock file or throws `LockedError`. Returns a function that releases the lock. */
export function acquireLockFile(path: string): () => void {
  const nonce = randomUUID();
  const own = `${path}.${nonce}`;
  const descriptor = fs.openSync(own, 'wx');
  let isOpen = true;
  const close = (): void => {
    if (isOpen) fs.closeSync(descriptor);
    isOpen = false;
  };
  try {
    const self: LockHolder = {
      pid: process.pid,
      started: processStartTime(process.pid),
      host: hostname(),
      nonce,
      flocked: flock(own, descriptor, 'exclusive') === 'taken',
    };
    fs.writeFileSync(descriptor, `${JSON.stringify(self)}\n`);
    // A network file system keeps a deleted file under another name for as long as it is open.
    if (!self.flocked) close();
    claim(path, own, nonce);
  } catch (error) {
    close();
    throw error;
  } finally {
    fs.rmSync(own, { force: true });
  }
  return () => {
    if (readHolder(path)?.nonce === nonce) fs.rmSync(path, { force: true });
    close();
  };
}

/**
 * Acquires the lock by hard-linking this process's temporary file to the lock path. Linking fails
 * if the path exists, so only one process can succeed.
 */
function claim(path: string, own: string, nonce: string): void {
  for (let attempt = 0; attempt < 3; attempt += 1) {
    try {
      fs.linkSync(own, path);
      return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    const holder = findLiveHolder(path);
    if (holder !== null) throw lockedError(path, holder);
    removeStaleLock(path, `${path}.stale.${nonce}`);
  }
  throw new LockedError(
    `cannot acquire the lock file ${path} because other processes keep taking it: try again`,
  );
}

/** Removes a dead process's lock file, unless another process has replaced it meanwhile. */
function removeStaleLock(path: string, aside: string): void {
  try {
    fs.renameSync(path, aside);
  } catch {
    return; // Another process removed the stale lock first.
  }
  if (findLiveHolder(aside) !== null) fs.linkSync(aside, path);
  fs.rmSync(aside, { force: true });
}

const lockedError = (path: string, holder: LockHolder): LockedError =>
  new LockedError(
    `the directory is in use by ${describeHolder(holder)}; if that process is gone, remove ${path}`,
  );
