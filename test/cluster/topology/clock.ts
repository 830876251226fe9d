import { existsSync, writeFileSync } from 'node:fs';

const architecture = process.arch === 'arm64' ? 'aarch64' : 'x86_64';
/**
 * Path of Debian's libfaketime. It is used to shift the wall clock, but not the monotonic clock.
 */
const library = `/usr/lib/${architecture}-linux-gnu/faketime/libfaketimeMT.so.1`;

/** Controls the wall clock of one process, so that tests can step it while the process runs. */
export class SteppedClock {
  constructor(private readonly file: string) {
    this.step(0);
  }

  static get available(): boolean {
    return existsSync(library);
  }

  step(offsetMs: number): void {
    const sign = offsetMs < 0 ? '-' : '+';
    writeFileSync(this.file, `${sign}${Math.abs(offsetMs / 1000).toFixed(3)}\n`);
  }

  /** The environment variables that make a process use this clock. */
  get environment(): Record<string, string> {
    return {
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: this.file,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
    };
  }
}
