import { Injectable } from '@nestjs/common';
import { MutatingAdminOperation, EMPTY_BODY_SCHEMA } from '../admin/admin-operation.js';
import { NodeLifecycle } from './node-lifecycle.js';

/**
 * Admin operations that take this node out of service (drain) and return it to service (undrain).
 */
@Injectable()
export class DrainOperations {
  constructor(private readonly lifecycle: NodeLifecycle) {}

  @MutatingAdminOperation('node.drain', EMPTY_BODY_SCHEMA)
  async drain(): Promise<object> {
    await this.lifecycle.drain();
    return { state: this.lifecycle.state };
  }

  @MutatingAdminOperation('node.undrain', EMPTY_BODY_SCHEMA)
  undrain(): object {
    this.lifecycle.undrain();
    const { state, drainReasons: reasons } = this.lifecycle;
    return { state, ...(reasons.length > 0 && { reasons }) };
  }
}
