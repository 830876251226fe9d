import { MARK_BYTES } from '../../codec/index.js';
import { readWhole, writeWhole } from '../file-system-port.js';
import type { FileSystem } from '../file-system-port.js';

const NAME = 'marks';
const LINE = new RegExp(`^([A-Za-z0-9_-]{1,64}) ([0-9a-f]{${2 * MARK_BYTES}})$`);

/**
 * Stores the durability marks of other nodes in the file `marks`, one line of node name and mark
 * each. A damaged or lost line is not an error: it only means that this node cannot help to detect
 * a rollback of that peer's disk.
 */
export class KeptMarks {
  marks: ReadonlyMap<string, Uint8Array>;

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly directory: string,
  ) {
    const bytes = readWhole(fileSystem, `${directory}/${NAME}`) ?? new Uint8Array(0);
    const lines = Buffer.from(bytes).toString('latin1').split('\n');
    const found = lines.map((line) => LINE.exec(line)).filter((match) => match !== null);
    this.marks = new Map(found.map(([, name = '', mark]) => [name, Buffer.from(`${mark}`, 'hex')]));
  }

  async keep(marks: ReadonlyMap<string, Uint8Array>): Promise<void> {
    const lines = [...marks].map(
      ([name, mark]) => `${name} ${Buffer.from(mark).toString('hex')}\n`,
    );
    await writeWhole(this.fileSystem, this.directory, NAME, Buffer.from(lines.join('')));
    this.marks = new Map(marks);
  }
}
