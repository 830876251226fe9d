import { randomInt, randomUUID } from 'node:crypto';
import { delay, PeriodicTask, type Clock } from '@metad/foundation';
import { BackupFault } from '../manifest.js';
import type { S3ObjectClient } from './s3-object-client.js';

const FOLDER = 'locks/';
const LOCK_NAME = /^locks\/[0-9a-f-]{36}\.metad-upload$/;

/** A lock expires when it has not been written for this long, by the clock of the store. */
const expiryMs = 120_000;
const renewEveryMs = 15_000;
/** The holder begins no request later than this after a renewal, so that it ends before the expiry. */
const usableMs = 90_000;
/** A run waits long enough for the lock of a killed run to expire. */
const waitMsMax = expiryMs + renewEveryMs;
const retryMsMax = 5_000;

/**
 * Lets one run at a time change a backup in S3. Two runs would overwrite and delete each other's files.
 *
 * Not every store has conditional writes. A run therefore writes an object of its own and then lists
 * the objects of all runs. Of two runs, at least the later one sees the other, withdraws, and tries
 * again after a random pause.
 *
 * These objects are below `locks/`. They keep out other machines, while the lock of the staging
 * directory keeps out other runs on the same machine.
 */
export class S3UploadLock {
  private readonly name = `${FOLDER}${randomUUID()}.metad-upload`;
  /** A time of the wall clock, because the monotonic one stands still while a machine is suspended. */
  private usableUntil = -Infinity;

  constructor(
    private readonly objects: S3ObjectClient,
    private readonly address: string,
    private readonly clock: Clock,
  ) {}

  /** Runs `work` under the lock. `work` must call `requireHeld` before each change. */
  async hold(work: () => Promise<void>): Promise<void> {
    // A renewal that fails is repeated, and `requireHeld` reports a lasting failure.
    const renewals = new PeriodicTask(
      this.clock,
      renewEveryMs,
      () => this.renew(),
      () => undefined,
    );
    try {
      await this.acquire();
      renewals.start();
      await work();
    } finally {
      await renewals.stop();
      // A lock that cannot be removed expires.
      await this.objects.remove(this.name).catch(() => undefined);
    }
  }

  requireHeld(): void {
    if (this.isUsable) return;
    const message = `the lock on ${this.address} could not be renewed in time: run the backup again`;
    throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
  }

  private get isUsable(): boolean {
    return this.clock.now() < this.usableUntil;
  }

  private async acquire(): Promise<void> {
    const endsAt = this.clock.monotonic() + waitMsMax;
    for (;;) {
      this.usableUntil = await this.write();
      if (await this.isOnlyLock()) return;
      await this.objects.remove(this.name);
      if (this.clock.monotonic() > endsAt) {
        const message = `another process is writing a backup to ${this.address}`;
        throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
      }
      await delay(this.clock, randomInt(retryMsMax));
    }
  }

  /** A lock that has lapsed stays lost, because another run may have changed the backup meanwhile. */
  private async renew(): Promise<void> {
    if (!this.isUsable) return;
    const usableUntil = await this.write();
    if (this.isUsable) this.usableUntil = usableUntil;
  }

  /** Returns the time until which the written lock may be used. */
  private async write(): Promise<number> {
    const sentAt = this.clock.now();
    await this.objects.writeText(this.name, 'metactl is writing this backup.\n');
    return sentAt + usableMs;
  }

  /** Removes the expired locks of other runs, and returns true if no other lock remains. */
  private async isOnlyLock(): Promise<boolean> {
    const writtenAt = new Map<string, number>();
    for await (const { name, modifiedAt } of this.objects.list(FOLDER)) {
      if (LOCK_NAME.test(name)) writtenAt.set(name, modifiedAt);
    }
    const now = writtenAt.get(this.name);
    if (now === undefined) {
      const message = `${this.name} is missing in ${this.address} after the upload`;
      throw new BackupFault(message, { code: 'BACKUP_INCOMPLETE' });
    }
    const expired = [...writtenAt].filter(([, time]) => now - time > expiryMs);
    for (const [name] of expired) await this.objects.remove(name);
    return writtenAt.size - expired.length === 1;
  }
}
