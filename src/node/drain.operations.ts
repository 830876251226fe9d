import { Injectable } from '@nestjs/common';
import { ChangeOperation, EMPTY_BODY } from '../admin/admin-operation.js';
import { Lifecycle } from './lifecycle.js';

/** Takes this node out of service and puts it back. */
@Injectable()
export class DrainOperations {
  constructor(private readonly lifecycle: Lifecycle) {}

  @ChangeOperation('node.drain', EMPTY_BODY)
  async drain(): Promise<object> {
    await this.lifecycle.drain();
    return { state: this.lifecycle.state };
  }

  @ChangeOperation('node.undrain', EMPTY_BODY)
  undrain(): object {
    this.lifecycle.undrain();
    return { state: this.lifecycle.state };
  }
}
