import { Injectable } from '@nestjs/common';

/** Stands in for a cloud provider. Both operations can be repeated safely. */
@Injectable()
export class Cloud {
  readonly disks = new Map<string, number>();

  async ensure(disk: string, gb: number): Promise<void> {
    this.disks.set(disk, gb);
  }

  async remove(disk: string): Promise<void> {
    this.disks.delete(disk);
  }
}
