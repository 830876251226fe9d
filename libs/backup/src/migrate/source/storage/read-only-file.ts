import { closeSync, fstatSync, openSync, readSync } from 'node:fs';

export class ReadOnlyFile {
  readonly size: number;
  private readonly descriptor: number;

  constructor(readonly path: string) {
    this.descriptor = openSync(path, 'r');
    this.size = fstatSync(this.descriptor).size;
  }

  /** Returns the first `length` bytes of a file, or the whole file if it is shorter. */
  static readStart(path: string, length: number): Buffer {
    const file = new ReadOnlyFile(path);
    try {
      return file.read(0, Math.min(length, file.size));
    } finally {
      file.close();
    }
  }

  /** Returns exactly `length` bytes, or throws. */
  read(offset: number, length: number): Buffer {
    if (offset < 0 || offset + length > this.size) throw this.damageError(Math.max(0, offset));
    const bytes = Buffer.allocUnsafe(length);
    for (let done = 0; done < length;) {
      const count = readSync(this.descriptor, bytes, done, length - done, offset + done);
      if (count === 0) throw this.damageError(offset);
      done += count;
    }
    return bytes;
  }

  damageError(offset: number): Error {
    return new Error(`the file ${this.path} is damaged at offset ${offset}`);
  }

  close(): void {
    closeSync(this.descriptor);
  }
}
