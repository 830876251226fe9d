import {
  LEVEL_OF,
  supersedesVerification,
  type BackupFailure,
  type BackupVerificationResult,
} from '@metad/contract';
import { BackupNotes } from './backup-notes.js';
import { makeBackup, type MakeBackupOptions } from './create/make-backup.js';
import { BackupFault, MissingSecretFault, type BackupManifest } from './manifest.js';
import { openBackupLocation } from './read/backup-location.js';
import { findBackupFieldKeys, findFieldKeysByFile } from './read/field-keys.js';
import { readManifest } from './read/open-backup.js';
import { verifyBackup, type VerifyOptions } from './read/verify-backup.js';

export interface BackupStatus {
  readonly manifest: BackupManifest;
  /** The fault that a verification has found and that has not been repaired, or null. */
  readonly damage: string | null;
  /** The ids of the field keys that the backup needs, or null if they are unknown. */
  readonly fieldKeys: readonly string[] | null;
}

/** What the cluster knows about one backup. The methods reject if the cluster is out of reach. */
export interface VerificationRecord {
  /** Returns null if `incarnation` is given and is not the cluster's. */
  read(incarnation?: string): Promise<BackupVerificationResult | null>;
  /** `incarnation` is that of the backup, or null if its manifest does not show one. */
  write(result: BackupVerificationResult, incarnation: string | null): Promise<void>;
  /** Reports a step that could not finish. Does nothing if `incarnation` is given and is not the cluster's. */
  noteFailure(step: BackupFailure['step'], error: string, incarnation?: string): Promise<void>;
  /** Reports that the backup was created or updated. */
  noteSuccess(): Promise<void>;
}

interface TrackingOptions extends Pick<VerifyOptions, 'clock' | 'secret' | 'fileSystem'> {
  readonly cluster: VerificationRecord | null;
  readonly onWarning: (message: string) => void;
}

/** Other errors, such as an unreachable store, say nothing about the backup. */
const isDamage = (error: unknown): error is Error =>
  error instanceof BackupFault
    ? error.code === 'BACKUP_DAMAGED' || error.code === 'NO_BACKUP'
    : (error as NodeJS.ErrnoException).code === 'EIO';

/** A continuous backup waits this long after a repair that has not helped, because each reads all files. */
const repairPauseMs = 3_600_000;

/**
 * Updates, verifies and describes a backup, and keeps track of its damage. Damage is recorded in the
 * backup and in the cluster, because a verification may be unable to write to one of them.
 *
 * The record in the backup is the file `damage.json`. If the backup is read-only or the cluster is
 * unreachable, a verification warns that it could not record its result, and keeps its exit code.
 * While damage is known, `status` and `create` print it instead of the restorable times, in JSON as
 * `damage`, and a subcommand that makes a backup before it changes the cluster stops.
 */
export class TrackedBackup {
  private readonly notes: BackupNotes;
  private repairDueAt = -Infinity;

  constructor(
    private readonly place: string,
    private readonly options: TrackingOptions,
  ) {
    this.notes = new BackupNotes(place, options.fileSystem);
  }

  async status(): Promise<BackupStatus> {
    const manifest = await readManifest(this.place, this.options);
    const fieldKeys = await this.notes.readFieldKeys(manifest);
    return { manifest, fieldKeys, damage: (await this.readDamage(manifest))?.fault ?? null };
  }

  /**
   * Creates or updates the backup, and reports to the cluster whether that has succeeded. A run that
   * `signal` has interrupted is no failure.
   */
  async update(making: MakeBackupOptions, signal?: AbortSignal): Promise<BackupStatus> {
    const status = await this.updateAndRepair(making).catch(async (error: unknown) => {
      if (signal?.aborted !== true) await this.reportFailure('create', error);
      throw error;
    });
    await this.attempt('the success was not reported to the cluster', async () =>
      this.options.cluster?.noteSuccess(),
    );
    return status;
  }

  /**
   * If the backup is known to be damaged, the update repairs and verifies it. If a replay has found
   * the damage, only another replay can clear it.
   */
  private async updateAndRepair(making: MakeBackupOptions): Promise<BackupStatus> {
    const { clock } = this.options;
    const known = await this.readDamage();
    const repairs = known !== null && clock.monotonic() >= this.repairDueAt;
    const manifest = await makeBackup({ ...making, checksContent: repairs });
    await this.attempt('the field keys of the backup were not recorded', () =>
      this.recordFieldKeys(making.directory, manifest),
    );
    const fieldKeys = await this.notes.readFieldKeys(manifest);
    if (!repairs) return { manifest, fieldKeys, damage: known?.fault ?? null };
    try {
      const status = await this.verify({ withReplay: known.replayed });
      if (status.damage === null)
        this.options.onWarning('the backup had failed a verification, and now passes it');
      return status;
    } catch (error) {
      this.repairDueAt = clock.monotonic() + repairPauseMs;
      if (isDamage(error)) return { manifest, fieldKeys, damage: error.message };
      this.options.onWarning(`the repair was not verified: ${(error as Error).message}`);
      return { manifest, fieldKeys, damage: known.fault };
    }
  }

  /** Verifies the backup and records the result, unless its secret is missing. Throws like `verifyBackup`. */
  async verify(
    given: Pick<VerifyOptions, 'withReplay' | 'onProgress' | 'onReplay'> = {},
  ): Promise<BackupStatus> {
    const { place, options } = this;
    let fieldKeys: readonly string[] = [];
    let replayed = false;
    const beforeReplay: VerifyOptions['beforeReplay'] = async (opened) => {
      fieldKeys = await findBackupFieldKeys(opened, options);
      replayed = given.withReplay === true;
    };
    try {
      const manifest = await verifyBackup(place, { ...options, ...given, beforeReplay });
      return { manifest, fieldKeys, damage: await this.record({ fault: null, replayed }) };
    } catch (error) {
      if (error instanceof MissingSecretFault) throw error;
      if (isDamage(error)) await this.record({ fault: error.message, replayed });
      else {
        const manifest = await readManifest(place, options).catch(() => null);
        await this.reportFailure('verify', error, manifest?.incarnation);
      }
      throw error;
    }
  }

  private reportFailure(
    step: BackupFailure['step'],
    error: unknown,
    incarnation?: string,
  ): Promise<void> {
    const text = (error as Error).message || String(error);
    return this.attempt('the failure was not reported to the cluster', async () =>
      this.options.cluster?.noteFailure(step, text, incarnation),
    );
  }

  private async readDamage(
    manifest: BackupManifest | null = null,
  ): Promise<BackupVerificationResult | null> {
    const result =
      (await this.notes.readDamage()) ??
      (await this.options.cluster?.read(manifest?.incarnation).catch(() => null));
    return result?.fault ? result : null;
  }

  /** Returns the fault that remains. */
  private async record(latest: BackupVerificationResult): Promise<string | null> {
    const { notes, place, options } = this;
    const manifest = await readManifest(place, options).catch(() => null);
    const known = await this.readDamage(manifest);
    const result = known === null || supersedesVerification(latest, known) ? latest : known;
    await this.attempt('the result was not recorded in the backup', async () => {
      // Without a valid manifest, the place may be no backup at all, and every command fails anyway.
      if (manifest === null) return;
      if (result.fault !== null) await notes.writeDamage(result);
      else if (await notes.readDamage()) await notes.removeDamage();
    });
    const incarnation =
      manifest?.incarnation ?? (await this.readUncheckedIncarnation().catch(() => null));
    await this.attempt('the result was not reported to the cluster', async () =>
      options.cluster?.write(result, incarnation),
    );
    return result.fault;
  }

  private async readUncheckedIncarnation(): Promise<string | null> {
    const location = await openBackupLocation(this.place, this.options);
    const text = await location.readManifestText().finally(() => location.close());
    return /"incarnation":"([^"]+)"/.exec(text)?.[1] ?? null;
  }

  private async recordFieldKeys(directory: string, manifest: BackupManifest): Promise<void> {
    if (manifest.featureLevel < LEVEL_OF.secretFields) return;
    const known = await this.notes.readFieldKeysByFile();
    const found = await findFieldKeysByFile({ directory, manifest }, this.options, known);
    if (Object.keys(found).some((file) => !(file in known)))
      await this.notes.writeFieldKeysByFile(found);
  }

  /** Runs a step whose failure must not change the exit code of the command. */
  private attempt(warning: string, step: () => Promise<void>): Promise<void> {
    return step().catch((error: Error) => this.options.onWarning(`${warning}: ${error.message}`));
  }
}
