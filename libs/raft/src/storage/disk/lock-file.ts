import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import { hostname } from 'node:os';
import { LockedError } from '../file-system-port.js';

/**
 * The contents of a lock file: the holder's process id, process start time and host name.
 *
 * Node.js has no flock, so a lock left by a crash is detected by the absence of a process with that
 * id and start time. A holder on another host (on a shared volume) cannot be checked. It is assumed
 * to be alive, and the error message names the file to remove.
 */
interface LockHolder {
  readonly pid: number;
  readonly started: string;
  readonly host: string;
  readonly nonce: string;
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

function isAlive(holder: LockHolder): boolean {
  if (holder.host !== hostname()) return true;
  try {
    process.kill(holder.pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
  }
  return holder.started === '' || holder.started === processStartTime(holder.pid);
}

function readHolder(path: string): LockHolder | null {
  try {
    const holder = JSON.parse(fs.readFileSync(path, 'utf8')) as Partial<LockHolder>;
    const { pid, started, host, nonce } = holder;
    const whole = typeof pid === 'number' && typeof started === 'string';
    if (!whole || typeof host !== 'string' || typeof nonce !== 'string') return null;
    return { pid, started, host, nonce };
  } catch {
    return null;
  }
}

const describeHolder = ({ pid, host }: LockHolder): string => `process ${pid} on ${host}`;

/** Describes the live process that holds the lock file, or returns null if there is none. */
export function describeLockHolder(path: string): string | null {
  const holder = readHolder(path);
  return holder !== null && isAlive(holder) ? describeHolder(holder) : null;
}

/** Acquires the lock file or throws `LockedError`. Returns a function that releases the lock. */
export function acquireLockFile(path: string): () => void {
  const self = {
    pid: process.pid,
    started: processStartTime(process.pid),
    host: hostname(),
    nonce: randomUUID(),
  };
  const own = `${path}.${self.nonce}`;
  fs.writeFileSync(own, `${JSON.stringify(self)}\n`);
  try {
    claim(path, own, self.nonce);
  } finally {
    fs.rmSync(own, { force: true });
  }
  return () => {
    if (readHolder(path)?.nonce === self.nonce) fs.rmSync(path, { force: true });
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
    const holder = readHolder(path);
    if (holder !== null && isAlive(holder)) throw lockedError(path, holder);
    removeStaleLock(path, holder, `${path}.stale.${nonce}`);
  }
  throw new LockedError(
    `cannot acquire the lock file ${path} because other processes keep taking it: try again`,
  );
}

/** Removes a dead process's lock file, unless another process has replaced it meanwhile. */
function removeStaleLock(path: string, dead: LockHolder | null, aside: string): void {
  try {
    fs.renameSync(path, aside);
  } catch {
    return; // Another process removed the stale lock first.
  }
  const moved = readHolder(aside);
  if (moved !== null && moved.nonce !== dead?.nonce && isAlive(moved)) fs.linkSync(aside, path);
  fs.rmSync(aside, { force: true });
}

const lockedError = (path: string, holder: LockHolder): LockedError =>
  new LockedError(
    `the data directory is in use by ${describeHolder(holder)}; if that process is gone, remove ${path}`,
  );
