import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ResourceAssigned } from '@metad/server';
import { Injectable, type OnModuleInit } from '@nestjs/common';

/**
 * Stores one file per assignment in a folder that all nodes share. A real application would use a
 * table whose primary key is the event's position.
 */
@Injectable()
export class AssignmentStore implements OnModuleInit {
  private readonly folder = process.env['ASSIGNMENTS_DIR'] ?? 'assignments';

  async onModuleInit(): Promise<void> {
    await mkdir(this.folder, { recursive: true });
  }

  /** A repeated event has the same position, so it is counted once. */
  async add({ partition, index, step, data }: ResourceAssigned): Promise<void> {
    const name = `${partition}-${index}-${step}@${encodeURIComponent(data.node)}`;
    await writeFile(join(this.folder, name), '');
  }

  async count(node: string): Promise<number> {
    const names = await readdir(this.folder);
    return names.filter((name) => name.endsWith(`@${encodeURIComponent(node)}`)).length;
  }
}
