import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { NatsConnection } from '@nats-io/transport-node';
import { Inject, Injectable, type OnModuleDestroy } from '@nestjs/common';
import { NATS_CONNECTION, NODE_CONFIGURATION_TOKEN } from '../common/tokens.js';
import type { Configuration } from '@metad/settings/configuration.js';
import { pollFileForChanges } from '@metad/settings/poll-file.js';
import {
  digestOf,
  findStamp,
  stampFileOf,
  type Revision,
  type RevisionReport,
  type RevisionStamp,
} from '@metad/settings/revision-stamp.js';
import { parseEnvironmentFile } from '@metad/settings/files/environment-file.js';
import { FILE_BYTES_MAX, readTextFile } from '@metad/settings/files/text-file.js';

/** The digests of one file of the set-up. Null stands for a file that cannot be read. */
interface FileState {
  readonly installed: string | null;
  readonly used: string | null;
}

/**
 * Finds out which revision of its set-up this process uses. A file on the disk is not yet in use: the node reads
 * its settings when it starts, its key when it logs in at the broker, and the polled files when they change. The
 * tracker notes the digest of each file at those same moments, and compares the digests with the stamp.
 *
 * Under systemd, the stamp is the file `/etc/metad/<node>.stamp`. On Kubernetes, it is a comment in the tokens file.
 * `node.describe` reports both revisions, as `setup.used` and `setup.installed`.
 */
@Injectable()
export class SetupRevisionTracker implements OnModuleDestroy {
  /** The directory into which the set-up installs its files, or null if the settings name no file. */
  private readonly directory: string | null;
  private readonly settingsAtStart: Record<string, string> | null;
  /** The digest that each file had when the node last loaded it, by path. */
  private readonly loaded = new Map<string, string | null>();
  private readonly stops: (() => void)[] = [];
  private used: Revision | null = null;

  constructor(
    @Inject(NODE_CONFIGURATION_TOKEN) private readonly configuration: Configuration,
    @Inject(NATS_CONNECTION) connection: Pick<NatsConnection, 'status'>,
  ) {
    const { node, nats, http, nodeSecretFile, fieldKeysFile } = configuration;
    const polled = [http.tokensFile, nodeSecretFile, fieldKeysFile, http.tls?.cert, http.tls?.key];
    const paths = [...polled, nats.nkeyFile].filter((path) => typeof path === 'string');
    const directories = paths.map(dirname);
    this.directory =
      directories.find((one) => existsSync(join(one, `${node}.env`))) ?? directories[0] ?? null;
    this.settingsAtStart = this.readSettings();
    if (this.directory === null) return;
    for (const path of paths) {
      this.loaded.set(path, readDigest(path));
      if (path === nats.nkeyFile) void this.followLogins(connection, path);
      else this.stops.push(pollFileForChanges(path, () => this.noteLoaded(path)));
    }
    const stamp = join(this.directory, stampFileOf(node));
    this.stops.push(pollFileForChanges(stamp, () => this.compare()));
    this.compare();
  }

  onModuleDestroy(): void {
    for (const stop of this.stops) stop();
  }

  /** Compares the node with the installed stamp, and notes its revision if they match. Returns null without a stamp. */
  compare(): RevisionReport | null {
    const stamp = this.readStamp();
    if (stamp === null) return null;
    const files = Object.entries(stamp.digests).flatMap(([name, digest]) => {
      const state = this.findFile(name);
      return state === null ? [] : { name, digest, ...state };
    });
    const differing = files.filter(({ installed, digest }) => installed !== digest);
    const needsReload = files.some(({ installed, used }) => installed !== used);
    const needs = this.needsRestart(stamp) ? 'restart' : needsReload ? 'reload' : null;
    if (needs === null && differing.length === 0) this.used = stamp.revision;
    return {
      id: stamp.setup,
      installed: stamp.revision,
      used: this.used,
      needs,
      differing: differing.map(({ name }) => name),
    };
  }

  private async followLogins(connection: Pick<NatsConnection, 'status'>, keyFile: string) {
    for await (const { type } of connection.status())
      if (type === 'reconnect') this.noteLoaded(keyFile);
  }

  private noteLoaded(path: string): void {
    this.loaded.set(path, readDigest(path));
    this.compare();
  }

  private readStamp(): RevisionStamp | null {
    const { node, http } = this.configuration;
    return (
      findStamp(this.readInstalled(stampFileOf(node)) ?? '') ??
      findStamp((http.tokensFile && readFile(http.tokensFile)) ?? '')
    );
  }

  /** Returns null for a file that this node neither has nor uses. */
  private findFile(name: string): FileState | null {
    const own = join(this.directory ?? '', name);
    const { ca } = this.configuration.nats.tls;
    // The chart mounts each Secret in a directory of its own.
    const path = existsSync(own)
      ? own
      : [...this.loaded.keys(), ca ?? ''].find((other) => basename(other) === name);
    if (path === undefined) return null;
    const installed = readDigest(path);
    // The other files are read for each new connection, or by each job.
    return { installed, used: this.loaded.has(path) ? (this.loaded.get(path) ?? null) : installed };
  }

  private needsRestart({ digests }: RevisionStamp): boolean {
    const { nodeSecretFile, nodeSecrets, database } = this.configuration;
    // Without `secrets.asFiles`, the chart passes these two entries of its Secret as variables.
    const variables = {
      'node-secret': nodeSecretFile === null && nodeSecrets.join(','),
      'database-url': database?.url,
    };
    const hasOldVariable = Object.entries(variables).some(
      ([name, value]) =>
        typeof value === 'string' &&
        name in digests &&
        this.findFile(name) === null &&
        digestOf(value) !== digests[name],
    );
    return hasOldVariable || !isDeepStrictEqual(this.readSettings(), this.settingsAtStart);
  }

  /** Returns the variables in the node's environment file, or null if it has no valid one. */
  private readSettings(): Record<string, string> | null {
    const text = this.readInstalled(`${this.configuration.node}.env`);
    try {
      return text === null ? null : parseEnvironmentFile(text);
    } catch {
      return null;
    }
  }

  private readInstalled(name: string): string | null {
    return this.directory && readFile(join(this.directory, name));
  }
}

/** Returns null instead of reading a pipe, which would block the node. */
function readFile(path: string): string | null {
  try {
    return statSync(path).isFile() ? readTextFile(path, FILE_BYTES_MAX.tokens) : null;
  } catch {
    return null;
  }
}

function readDigest(path: string): string | null {
  const text = readFile(path);
  return text === null ? null : digestOf(text);
}
